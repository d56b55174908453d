//! Tests the conditions of every feature on the data of release 0.5.0, before and after its upgrade is finalized.

use crate::released;
use crate::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_feature_takes_the_same_conditions_once_the_upgrade_is_finalized() -> anyhow::Result<()> {
    let cluster = released::start(6).await?;
    let (_, owner) = add_account(&cluster, SITE, "condition-owner", "owner").await?;
    let address = cluster.node(1).client.clone();
    let put = async |path: &str, body: &Value| call(&address, &owner, "PUT", path, Some(body)).await;

    let facts = call_ok(&cluster, &owner, "GET", "/v1/facts", None).await?;
    let plan = facts["facts"].as_array().into_iter().flatten().find(|fact| fact["name"] == "attribute.plan");
    ensure!(plan.is_some_and(|plan| plan["values"] == json!(["free", "pro"])), "{facts}");

    // The release stored this trigger's conditions as an object.
    let after_20_s = json!([{ "fact": "visit.page_s", "at_least": 20 }]);
    let edited = json_of(&put("/v1/triggers/size", &json!({ "priority": 2 })).await?)?;
    ensure!(edited["when"] == after_20_s, "{edited}");
    let refused = put("/v1/triggers/size", &json!({ "when": { "page_s": 20 } })).await?;
    let detail = json_of(&refused)?["detail"].as_str().unwrap_or_default().to_owned();
    ensure!(refused.status == 400 && detail.ends_with(&after_20_s.to_string()), "{detail}");

    let when = json!([{ "any": [{ "fact": "page", "contains": "billing" }, { "fact": "seats", "at_least": 50 }] }]);
    let variants = json!([{ "name": "a", "percent": 50 }, { "name": "b", "percent": 50 }]);
    let requests = [
        ("/v1/rules", json!({ "routes": [{ "when": when, "team": "t2" }] })),
        ("/v1/bots/billing", json!({ "when": when })),
        ("/v1/experiments/billing", json!({ "when": when, "variants": variants })),
        ("/v1/automations/billing", json!({ "when": when, "trigger": "rated", "actions": [{ "label": "a" }] })),
        ("/v1/triggers/billing", json!({ "when": when, "text": "Hello" })),
    ];
    for (path, body) in &requests {
        let refused = put(path, body).await?;
        let is_pending = refused.text().contains("when[0]: the cluster is being upgraded");
        ensure!(refused.status == 422 && is_pending, "{path}: {}", refused.text());
    }
    released::finalize(&cluster).await?;
    for (path, body) in &requests {
        let saved = json_of(&put(path, body).await?)?;
        ensure!(saved["when"] == when || saved["routes"][0]["when"] == when, "{path}: {saved}");
    }
    for (facts, route) in [
        (json!({ "page": "https://shop.example/Account/Billing" }), json!(0)),
        (json!({ "seats": "120" }), json!(0)),
        (json!({ "seats": "9" }), Value::Null),
    ] {
        let found = call_ok(&cluster, &owner, "POST", "/v1/rules/dry-run", Some(json!({ "facts": facts }))).await?;
        ensure!(found["route"] == route, "{facts}: {found}");
    }
    Ok(())
}
