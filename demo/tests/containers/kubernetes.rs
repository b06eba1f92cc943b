//! The pods of `kubernetes.yaml`, in containers with the same arguments, limits and names.

use std::fs;
use std::time::Duration;

use reqwest::StatusCode;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::manifest::{Manifest, items};
use crate::place::{Place, docker, own_user};
use crate::visits::Servers;

/// The time after which a balancer has learned that a pod is terminating.
const ENDPOINT_DELAY: Duration = Duration::from_secs(1);
/// The namespace of the pods, which is part of the cluster's name.
const NAMESPACE: &str = "production";

pub(crate) async fn replaces_pods() {
    let pods = Pods::start("kubernetes", None).await;
    let servers = &pods.servers;
    let alice = servers.sign_in(0, "alice").await;
    servers.know(&[0, 1, 2], &alice, "alice").await;

    // A rolling update begins with the last pod.
    for pod in [2, 1, 0] {
        let requests = timeout(ENDPOINT_DELAY, async {
            loop {
                servers.know(&[pod], &alice, "alice").await;
            }
        });
        let ((), _over) = tokio::join!(pods.end(pod), requests);
        let others = [(pod + 1) % 3, (pod + 2) % 3];
        servers.know(&others, &alice, "alice").await;
        pods.run(pod);
        pods.is_ready(pod).await;
        servers.know(&[pod], &alice, "alice").await;
    }
}

pub(crate) async fn fills_the_memory() {
    let pods = Pods::start("memory", Some("96m")).await;
    let servers = &pods.servers;
    let alice = servers.sign_in(0, "alice").await;
    let cart = "x".repeat(60_000).into();
    let mut carts = 0;
    loop {
        let fill = async |server| {
            let cart = servers.visitor(server).put("cart", &cart).send().await;
            cart.unwrap().status()
        };
        let filled = tokio::join!(fill(0), fill(1), fill(2));
        if <[_; 3]>::from(filled).contains(&StatusCode::SERVICE_UNAVAILABLE) {
            break;
        }
        carts += 3;
        assert!(carts < 2_000, "more than there is memory");
    }
    for pod in 0..3 {
        pods.is_ready(pod).await;
    }
    servers.know(&[0, 1, 2], &alice, "alice").await;
    assert!(carts > 300, "{carts} carts fit into 96 MB");
}

/// Three pods of the manifest.
struct Pods {
    place: Place,
    servers: Servers,
    manifest: Manifest,
    /// Instead of the limit of the manifest.
    memory: Option<&'static str>,
}

impl Pods {
    async fn start(test: &str, memory: Option<&'static str>) -> Self {
        let pods = Self {
            place: Place::new(test, &format!("shop.{NAMESPACE}")),
            servers: Servers::new(),
            manifest: Manifest::read(),
            memory,
        };
        pods.name_certificates();
        docker(&["network", "create", &pods.place.network]);
        for pod in 0..3 {
            pods.run(pod);
        }
        for pod in 0..3 {
            pods.is_ready(pod).await;
        }
        pods
    }

    /// Gives the certificates the names that they have in a Secret of cert-manager's.
    fn name_certificates(&self) {
        let folder = self.place.certificates();
        for (name, new) in [
            ("ca.pem", "ca.crt"),
            ("node.pem", "tls.crt"),
            ("node.key", "tls.key"),
        ] {
            fs::rename(folder.join(name), folder.join(new)).unwrap();
        }
    }

    fn name(&self, pod: usize) -> String {
        format!("{}-{pod}", text(&self.manifest.set()["metadata"]["name"]))
    }

    fn container(&self, pod: usize) -> String {
        format!("{}-{pod}", self.place.name)
    }

    /// Runs a pod, at whatever address. The service's name leads to all of them.
    fn run(&self, pod: usize) {
        let (set, container) = (self.manifest.set(), self.manifest.container());
        let (name, own) = (self.name(pod), self.container(pod));
        let memory = text(&container["resources"]["limits"]["memory"]).replace("Mi", "m");
        let memory = self.memory.unwrap_or(&memory);
        let certs = text(&container["volumeMounts"][0]["mountPath"]);
        let certs = format!("{}:{certs}:ro", self.place.certificates().display());
        let port = &container["readinessProbe"]["httpGet"]["port"];
        let publish = format!("127.0.0.1:{}:{port}", self.servers.0[pod]);
        let environment: Vec<_> = items(&container["env"])
            .map(|variable| {
                let field = &variable["valueFrom"]["fieldRef"]["fieldPath"];
                let value = match text(field) {
                    "metadata.name" => name.as_str(),
                    "metadata.namespace" => NAMESPACE,
                    other => panic!("no value for {other}"),
                };
                (format!("$({})", text(&variable["name"])), value)
            })
            .collect();
        let arguments = items(&container["args"]).map(|argument| {
            let argument = text(argument).to_owned();
            let set =
                |text: String, (variable, value): &(String, &str)| text.replace(variable, value);
            environment.iter().fold(argument, set)
        });
        let mut run = vec!["run", "--detach", "--name", &own, "--hostname", &name];
        run.extend(["--network", &self.place.network]);
        run.extend(["--network-alias", text(&set["spec"]["serviceName"])]);
        let user = own_user();
        run.extend(["--user", &user, "--memory", memory, "--volume", &certs]);
        run.extend(["--publish", &publish, &self.place.name]);
        let arguments: Vec<_> = arguments.collect();
        run.extend(arguments.iter().map(String::as_str));
        docker(&run);
    }

    /// Ends a pod as Kubernetes does: first what is to be done before, then the signal and the
    /// grace period.
    async fn end(&self, pod: usize) {
        let before = &self.manifest.container()["lifecycle"]["preStop"]["sleep"]["seconds"];
        sleep(Duration::from_secs(before.as_u64().unwrap_or(0))).await;
        let spec = &self.manifest.set()["spec"]["template"]["spec"];
        let grace = spec["terminationGracePeriodSeconds"].to_string();
        let own = self.container(pod);
        let end = move || {
            docker(&["stop", "--time", &grace, &own]);
            docker(&["rm", &own]);
        };
        // Requests go on meanwhile.
        tokio::task::spawn_blocking(end).await.unwrap();
    }

    /// Waits until both probes succeed.
    async fn is_ready(&self, pod: usize) {
        for probe in ["livenessProbe", "readinessProbe"] {
            let get = &self.manifest.container()[probe]["httpGet"];
            self.servers.answers(pod, text(&get["path"])).await;
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}
