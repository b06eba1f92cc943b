//! Runs every measurement of our stores for a moment, to test the benchmarks themselves.

use benches::{
    CLUSTER, ClusterContender, ClusterLength, Filter, Group, Length, Operation, Payload, Service,
    Site, SiteSetup, TokenSubject, measure, measure_clusters, measure_tokens, try_out,
};

/// A call that fails or does not find its session panics.
#[tokio::test(flavor = "multi_thread")]
async fn every_operation_of_every_store_and_floor_does_its_work() {
    let groups = Group::all();
    let rows = measure(&groups, &Filter::default(), Length::SMOKE, 7).await;
    for group in &groups {
        for contender in &group.contenders {
            let count = rows
                .iter()
                .filter(|row| (row.group, row.subject) == (group.name, contender.name))
                .filter(|row| row.rate > 0.0)
                .count();
            // Creates at one size, all others at three, each with three numbers in flight.
            let sizes = |operation: &Operation| {
                if *operation == Operation::Create {
                    1
                } else {
                    3
                }
            };
            let expected = group.operations.iter().map(sizes).sum::<usize>() * 3;
            assert_eq!(count, expected, "{}, {}", group.name, contender.name);
        }
    }
}

/// One request creates a session, and others read and count.
#[tokio::test(flavor = "multi_thread")]
async fn every_site_counts() {
    let (redis, postgres, mysql) = (
        Service::Redis.start().await,
        Service::Postgres.start().await,
        Service::MySql.start().await,
    );
    let setup = SiteSetup {
        redis: redis.url(),
        postgres: postgres.url(),
        mysql: mysql.url(),
        is_distant: false,
        payload: Payload::of(200),
        workers: 2,
    };
    try_out(&Site::all(), &setup).await;
}

/// A token that is refused panics.
#[tokio::test]
async fn every_metric_of_a_token_is_measured() {
    let subjects = TokenSubject::all();
    let rows = measure_tokens(&subjects, &Filter::default(), Length::SMOKE, 7).await;
    let of = |subject: &TokenSubject| {
        let rows = rows.iter().filter(|row| row.subject == subject.name);
        rows.count()
    };
    let counts: Vec<usize> = subjects.iter().map(of).collect();
    assert_eq!(counts, [5, 3], "{rows:#?}");
}

/// Writes and ends reach other nodes, and failed nodes are noticed.
#[tokio::test(flavor = "multi_thread")]
async fn every_metric_of_a_cluster_is_measured() {
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_benches"));
    let contenders = ClusterContender::all();
    let all = Filter::new(CLUSTER);
    let rows = measure_clusters(&contenders, program, &all, ClusterLength::SMOKE, 7).await;
    let of = |name: &str| rows.iter().filter(|row| row.subject() == name).count();
    assert_eq!(of("store-cluster"), 25, "{rows:#?}");
    assert_eq!(of("raw TLS"), 4, "{rows:#?}");
}
