//! Clusters: Galera of `MariaDB`, and Group Replication of `MySQL`.

use std::process::Command;

use super::{MySqlServer, mariadb, program};
use crate::port::{free_port, on_free_port};
use crate::process::until;

const GROUP: &str = "5e551045-0000-4000-8000-000000000001";

impl MySqlServer {
    /// Starts two nodes of a Galera cluster, always of `MariaDB`. The second has two votes, so that
    /// it goes on without the first.
    ///
    /// # Panics
    ///
    /// If they cannot be started.
    #[must_use]
    pub fn galera(settings: &[&str]) -> [Self; 2] {
        on_free_port(|port| {
            let first = Self::galera_node(port, "", 1, settings)?;
            let seed = format!("127.0.0.1:{port}");
            Ok([first, Self::galera_node(free_port()?, &seed, 2, settings)?])
        })
        .unwrap()
    }

    /// Starts three nodes that all take writes: of Galera or, if the tests run on `MySQL`, of Group
    /// Replication.
    ///
    /// # Panics
    ///
    /// If they cannot be started.
    #[must_use]
    pub fn multi_primary(settings: &[&str]) -> [Self; 3] {
        on_free_port(|port| {
            let seed = format!("127.0.0.1:{port}");
            let node = |port, seed| {
                if Self::is_mysql() {
                    Self::group_member(port, seed, settings)
                } else {
                    Self::galera_node(port, seed, 1, settings)
                }
            };
            let nodes = [
                node(port, "")?,
                node(free_port()?, &seed)?,
                node(free_port()?, &seed)?,
            ];

            // The node that has given another its files catches up afterwards.
            nodes.iter().try_for_each(Self::wait_until_joined)?;
            Ok(nodes)
        })
        .unwrap()
    }

    /// Returns whether the tests run on `MySQL`, and not on `MariaDB`.
    #[must_use]
    pub fn is_mysql() -> bool {
        program().is_ok_and(|program| program.ends_with("mysqld"))
    }

    /// Waits until a node that was [restarted](Self::restart) is back in its cluster. A member of a
    /// group does not rejoin by itself, as in `MySQL`'s own guide.
    ///
    /// # Panics
    ///
    /// If it does not join.
    pub fn rejoin(&self) {
        if Self::is_mysql() {
            self.join_group().unwrap();
        }
        self.wait_until_joined().unwrap();
    }

    /// Starts a node of Galera, to which the others connect on `port`.
    fn galera_node(port: u16, seed: &str, votes: u8, settings: &[&str]) -> Result<Self, String> {
        let [own, changes, copy] =
            [port, free_port()?, free_port()?].map(|it| format!("127.0.0.1:{it}"));
        let node = [
            "wsrep-on=ON",
            "wsrep-provider=/usr/lib/galera/libgalera_smm.so",
            "binlog-format=ROW",
            // A new node copies all files.
            "innodb-log-file-size=8M",
            &format!("wsrep-cluster-address=gcomm://{seed}"),
            &format!("wsrep-node-address={own}"),
            &format!("wsrep-sst-receive-address={copy}"),
            &format!(
                "wsrep-provider-options=gmcast.listen_addr=tcp://{own};ist.recv_addr={changes};pc.weight={votes};gcache.size=16M"
            ),
        ];

        let server = Self::start_on(&mariadb()?, free_port()?, &[&node, settings].concat())?;
        server.wait_until_joined()?;
        Ok(server)
    }

    /// Starts a member of a group, to which the others connect on `port`. Without a seed, it founds
    /// the group.
    fn group_member(port: u16, seed: &str, settings: &[&str]) -> Result<Self, String> {
        let member = [
            "log-bin=binlog",
            "sync-binlog=0",
            "gtid-mode=ON",
            "enforce-gtid-consistency=ON",
            "report-host=127.0.0.1",
            "plugin-load-add=group_replication.so",
            "group-replication-start-on-boot=OFF",
            "group-replication-single-primary-mode=OFF",
            "group-replication-enforce-update-everywhere-checks=ON",
            "group-replication-recovery-get-public-key=ON",
            "group-replication-ip-allowlist=127.0.0.1",
            &format!("server-id={port}"),
            &format!("group-replication-group-name={GROUP}"),
            &format!("group-replication-local-address=127.0.0.1:{port}"),
            &format!("group-replication-group-seeds={seed}"),
        ];
        let server = Self::start_on(&program()?, free_port()?, &[&member, settings].concat())?;

        let founds = seed.is_empty();
        server.query(&format!(
            "SET GLOBAL group_replication_bootstrap_group = {founds}"
        ))?;
        server.join_group()?;
        server.wait_until_joined()?;
        Ok(server)
    }

    fn join_group(&self) -> Result<(), String> {
        self.query("START GROUP_REPLICATION USER = 'root'")
            .map(drop)
    }

    fn wait_until_joined(&self) -> Result<(), String> {
        let states = [
            "SHOW STATUS LIKE 'wsrep_local_state_comment'",
            "SELECT member_state FROM performance_schema.replication_group_members
                WHERE member_id = @@server_uuid AND NOT @@read_only",
        ];
        let has_joined = |state: &str| {
            self.query(state)
                .is_ok_and(|reply| reply.ends_with("Synced\n") || reply.ends_with("ONLINE\n"))
        };

        if until(|| states.into_iter().any(has_joined)) {
            Ok(())
        } else {
            Err(format!("the node does not join: {}", self.process.log()))
        }
    }

    /// Runs a statement as the superuser, and returns what the client prints.
    fn query(&self, statement: &str) -> Result<String, String> {
        let output = Command::new("mariadb")
            .args(["--no-defaults", "--connect-timeout=5", "--skip-ssl"])
            .args(["-h127.0.0.1", "-uroot", &format!("-P{}", self.port)])
            .args(["-e", statement])
            .output()
            .map_err(|error| format!("mariadb: {error}"))?;

        if !output.status.success() {
            let error = String::from_utf8_lossy(&output.stderr);
            return Err(format!("{error}: {}", self.process.log()));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}
