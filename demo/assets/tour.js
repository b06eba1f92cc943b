// The tour as data. `{here}` stands for the server that has your sticky session, such as "server B"; `run` names
// an action of lab.js.
export const STEPS = [
  {
    title: "The web forgets you",
    text: "To a web server, every request comes from an anonymous visitor. Ask twice who you are.",
    button: "Ask twice",
    run: "askTwice",
  },
  {
    title: "A cookie and a session",
    text:
      "Sign in, and the server gives your browser a cookie: a note to show with every request. On it are only a number " +
      "and a secret. What the server knows about you, it keeps under that number: that is your session.",
    button: "Sign in as alice",
    run: "signIn",
  },
  {
    title: "Three servers: which one knows you?",
    text:
      "A load balancer spreads your requests over three servers. With a sticky session only one knows you, so it always " +
      "sends you there: the cookie “node” says where. With clustering all know you. With a storage none does: they ask it.",
    button: "Visit five times",
    run: "visitFiveTimes",
  },
  {
    title: "Kill the server that knows you",
    text: "Your sticky session is on {here} and nowhere else. Kill it, and see who still knows you.",
    button: "Kill {here}",
    run: "killHere",
  },
  {
    title: "A token",
    text:
      "A token says by itself who you are, and it is signed, so that nobody can change it. A server that checks it " +
      "needs to keep nothing and ask nobody. But it is longer than a cookie, and everybody can read it.",
    button: "Get a token",
    run: "getToken",
    table: "who",
  },
  {
    title: "What a token cannot do",
    text:
      "It cannot be revoked: whoever has a copy is you until it expires, even after you have signed out. Unless it " +
      "names your session, and the server checks whether that has ended. Try it: play the thief.",
    button: "Steal a copy, then sign out",
    run: "steal",
    table: "who",
  },
];

// The card after the last step, for who is signed in and for who is not, and the words that the tour explained.
const text = "Break what you like, visit the servers, and see who still knows you. The words that you have met:";
export const SIGNED_IN = { title: "You are signed in as alice", text, button: "Visit" };
export const SIGNED_OUT = { title: "You are signed out", text, button: "Visit" };
export const WORDS = [
  ["Cookie", "a note that a server gives your browser, which shows it with every request"],
  ["Session", "what the server keeps about you; the cookie only says which one is yours"],
  ["Token", "a signed note that says itself who you are; it is valid until it expires"],
  ["Sticky session", "one server has your session, and you are always sent there; it is lost with that server"],
  ["Session clustering", "the servers copy every session to each other; only all of them together can lose it"],
  ["Session storage", "the servers ask one storage; without it they know nobody, until it is back"],
];
