//! The load balancers in front of an application, with the configurations in `docs/balancers`.

use std::io::{Read, Write};
use std::net::TcpStream;

use test_servers::Balancer;

use crate::people::{round, sign_in};
use crate::site::Site;
use crate::support::{Client, LIMIT, eventually, host};

pub(crate) const HAPROXY: &str = include_str!("../../../docs/balancers/haproxy.cfg");
pub(crate) const NGINX: &str = include_str!("../../../docs/balancers/nginx.conf");

/// A load balancer in front of a site.
pub(crate) struct Front {
    pub(crate) kind: Kind,
    pub(crate) balancer: Balancer,
    pub(crate) address: String,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Haproxy,
    Nginx,
}

impl Site {
    pub(crate) fn haproxy(&self) -> Front {
        self.haproxy_with(HAPROXY)
    }

    pub(crate) fn haproxy_with(&self, configuration: &str) -> Front {
        let address = format!("{}:8080", host());
        let balancer = Balancer::haproxy(&address, &self.addressed(configuration, &address));
        Front {
            kind: Kind::Haproxy,
            balancer,
            address,
        }
    }

    pub(crate) fn nginx(&self) -> Front {
        let address = format!("{}:8080", host());
        let balancer = Balancer::nginx(&address, &self.addressed(NGINX, &address));
        Front {
            kind: Kind::Nginx,
            balancer,
            address,
        }
    }
}

impl Front {
    pub(crate) fn client(&self) -> Client {
        // Balancers close idle connections, at a reload or after a time. Unlike a browser, this
        // client would not repeat a request that met the close.
        let options = reqwest::Client::builder().pool_max_idle_per_host(0);
        Client::with(&format!("http://{}", self.address), options)
    }

    /// Signs in this number of people.
    pub(crate) async fn people(&self, count: usize) -> Vec<Client> {
        let mut people = Vec::new();
        for _ in 0..count {
            let client = self.client();
            sign_in(&client).await;
            people.push(client);
        }
        people
    }

    /// Sends a command to HAProxy.
    pub(crate) fn order(&self, order: &str) {
        assert_eq!(self.balancer.order(order), "", "{order}");
    }

    /// Sends no new clients to the server `b`.
    pub(crate) fn drain_b(&mut self, site: &Site) {
        match self.kind {
            Kind::Haproxy => self.order("set server app/b state drain"),
            Kind::Nginx => {
                let drained =
                    NGINX.replacen("10.0.0.2:3000 fail_timeout=2s;", "10.0.0.2:3000 down;", 1);
                let drained = site.addressed(&drained, &self.address);
                // The old worker closes its idle connections once it accepts no new ones.
                let mut idle = TcpStream::connect(&self.address).unwrap();
                idle.set_read_timeout(Some(LIMIT)).unwrap();
                idle.write_all(b"HEAD /livez HTTP/1.1\r\nhost: a\r\n\r\n")
                    .unwrap();
                idle.read_exact(&mut [0]).unwrap();
                self.balancer.reload(&drained);
                idle.read_to_end(&mut Vec::new()).unwrap();
            }
        }
    }

    /// Waits until new clients are sent to this server, or are not.
    pub(crate) async fn serves_new_visitors_at(&self, server: &str, is_served: bool) {
        eventually("the balancer knows", async || {
            let visitors: Vec<_> = (0..12).map(|_| self.client()).collect();
            let seen = round(&visitors).await;
            seen.iter().any(|seen| seen.server == server) == is_served
        })
        .await;
    }
}
