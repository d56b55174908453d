//! Tests that a channel's initial settings reach the platforms.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn display_names_welcome_texts_and_menus_reach_the_platforms() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    Box::pin(check_wecom(&inbox)).await?;
    Box::pin(check_wechat(&inbox)).await
}

async fn check_wecom(inbox: &Inbox) -> anyhow::Result<()> {
    let (shop, user, path) = (&inbox.shop, inbox.user(Kind::Wecom, 1), "/v1/channel-accounts/wecom");
    shop.put(path, json!({ "display_name": "售后客服", "welcome_text": "欢迎", "fields": { "open_kfid": "" } }))
        .await?;
    ensure!(shop.get("/v1/channel-names").await? == json!({ "names": { "wecom": "售后客服" } }));
    let tested = shop.post(&format!("{path}/test"), json!({ "public_url": user.mock.url })).await?;
    ensure!(tested["ok"] == false && tested["missing"][0]["code"] == "wecom_choose", "{tested}");
    ensure!(tested["accounts"][APP] == "售后", "{tested}");
    shop.put(path, json!({ "fields": { "open_kfid": APP } })).await?;

    let customers = json!({ "customer_list": [{ "nickname": "青团" }] });
    user.mock.state().pages.insert("/cgi-bin/kf/customer/batchget", (200, customers));
    let event = json!({ "event_type": "enter_session", "external_userid": "1", "welcome_code": "c1" });
    let entered = json!({ "msgtype": "event", "send_time": now_s()?, "event": event });
    user.mock.state().history.push(entered);
    user.write(1, "hello").await?;
    let is_welcome = |request: &String| request.contains("/kf/send_msg_on_event") && request.contains("欢迎");
    user.mock.wait("the welcome", |state| state.requests.iter().any(is_welcome)).await?;
    user.has_written(&["hello"]).await?;
    // A slow lookup is given up, and the name then comes with a later message.
    let has_name = async || {
        if shop.get(&user.path("")).await.ok()?["facts"].to_string().contains("青团") {
            return Some(());
        }
        user.write(2, "again").await.ok().and(None)
    };
    wait::until("the customer's name", Duration::from_secs(60), has_name).await?;
    Ok(())
}

async fn check_wechat(inbox: &Inbox) -> anyhow::Result<()> {
    let (shop, mock, path) = (&inbox.shop, inbox.user(Kind::Wechat, 1).mock, "/v1/channel-accounts/wechat");
    let menu = json!([{ "name": "联系我们", "content": "请留言" }]);
    shop.put(path, json!({ "welcome_text": "欢迎", "menu": menu })).await?;
    let published = call_ok(&shop.cluster, &shop.owner.token, "POST", &format!("{path}/menu"), None).await?;
    ensure!(published["ok"] == true, "{published}");
    let request = mock.state().requests.iter().find(|request| request.contains("/menu/create")).cloned();
    let request = request.context("no menu was published")?;
    let created: Value = serde_json::from_str(request.split_once("\r\n\r\n").context("no body")?.1)?;
    for (event, shown) in [("subscribe", &["欢迎"][..]), ("CLICK", &["欢迎", "请留言"][..])] {
        let body = json!({
            "FromUserName": "1", "CreateTime": now_s()?, "MsgType": "event", "Event": event,
            "EventKey": created["button"][0]["key"],
        });
        // WeChat repeats an event whose response is late.
        for node in 0..2 {
            mock.sign(&body.to_string(), now_s()?)?.deliver(&inbox.nodes, node).await?;
        }
        mock.shows(shown).await?;
    }
    mock.state().pages.insert("/cgi-bin/message/custom/send", (200, json!({ "errcode": 48_001 })));
    let tested = shop.post(&format!("{path}/test"), json!({ "public_url": mock.url })).await?;
    ensure!(tested["ok"] == false && tested["missing"][0]["code"] == "wechat_send", "{tested}");
    Ok(())
}
