# The WebSocket frames of client protocol v1. For the full guide, see PROTOCOL.md.
# `cargo test -p proto` checks that this file lists every verb, response, error code and golden file.
asyncapi: 3.0.0
info:
  title: Everdesk client protocol
  version: 1.0.0
  description: >-
    Visitor and agent clients exchange JSON text frames with any node. A request has an id and exactly one verb.
    Its response has the same id, and a push has no id.
    For the same frames in Protobuf, see proto/schema/everdesk/v1/chat.proto.
    To get a token, call POST /v1/sites/{site}/visitors or POST /v1/agents/login.
  license:
    name: Apache-2.0
defaultContentType: application/json
servers:
  node:
    host: 127.0.0.1:8080
    protocol: ws
    description: Any node of the cluster. Use a reverse proxy to terminate TLS.
channels:
  socket:
    address: /v1/ws
    title: WebSocket connection
    bindings:
      ws:
        method: GET
        query:
          type: object
          properties:
            compress:
              type: string
              description: Accept history pages compressed with zstd, gzip or both, separated by a comma.
            client:
              enum: [web, mobile, api]
              description: Turns on adaptive heartbeats, and sets the idle deadline to 60, 120 or 300 seconds (agents, 45).
        headers:
          type: object
          required: [Sec-WebSocket-Protocol]
          properties:
            Sec-WebSocket-Protocol:
              enum: [everdesk.v1.json, everdesk.v1.protobuf, everdesk.v1]
            Everdesk-Device:
              type: string
              description: The device of a hello with id 0, which the node then builds from the headers.
            Authorization:
              type: string
              description: The token of that hello, after `Bearer`.
            Everdesk-Resume:
              type: string
              description: The resume list of that hello, as JSON.
    messages:
      client_hello:
        $ref: '#/components/messages/client_hello'
      client_send:
        $ref: '#/components/messages/client_send'
      client_history:
        $ref: '#/components/messages/client_history'
      client_cursor:
        $ref: '#/components/messages/client_cursor'
      client_typing:
        $ref: '#/components/messages/client_typing'
      client_close:
        $ref: '#/components/messages/client_close'
      client_ping:
        $ref: '#/components/messages/client_ping'
      client_accept:
        $ref: '#/components/messages/client_accept'
      client_decline:
        $ref: '#/components/messages/client_decline'
      client_take:
        $ref: '#/components/messages/client_take'
      client_seat:
        $ref: '#/components/messages/client_seat'
      client_queue:
        $ref: '#/components/messages/client_queue'
      client_transfer:
        $ref: '#/components/messages/client_transfer'
      client_about:
        $ref: '#/components/messages/client_about'
      client_dismiss:
        $ref: '#/components/messages/client_dismiss'
      client_watch:
        $ref: '#/components/messages/client_watch'
      client_inbox:
        $ref: '#/components/messages/client_inbox'
      client_visit:
        $ref: '#/components/messages/client_visit'
      client_trigger:
        $ref: '#/components/messages/client_trigger'
      client_handoff:
        $ref: '#/components/messages/client_handoff'
      server_welcome:
        $ref: '#/components/messages/server_welcome'
      server_ack:
        $ref: '#/components/messages/server_ack'
      server_history:
        $ref: '#/components/messages/server_history'
      server_cursor:
        $ref: '#/components/messages/server_cursor'
      server_ok:
        $ref: '#/components/messages/server_ok'
      server_pong:
        $ref: '#/components/messages/server_pong'
      server_error:
        $ref: '#/components/messages/server_error'
      server_event:
        $ref: '#/components/messages/server_event'
      server_typing:
        $ref: '#/components/messages/server_typing'
      server_presence:
        $ref: '#/components/messages/server_presence'
      server_drain:
        $ref: '#/components/messages/server_drain'
      server_seat:
        $ref: '#/components/messages/server_seat'
      server_queue:
        $ref: '#/components/messages/server_queue'
      server_place:
        $ref: '#/components/messages/server_place'
      server_triggers:
        $ref: '#/components/messages/server_triggers'
      server_inbox:
        $ref: '#/components/messages/server_inbox'
operations:
  ask_hello:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_hello'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_welcome'
        - $ref: '#/channels/socket/messages/server_error'
  ask_send:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_send'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ack'
        - $ref: '#/channels/socket/messages/server_error'
  ask_history:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_history'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_history'
        - $ref: '#/channels/socket/messages/server_error'
  ask_cursor:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_cursor'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_cursor'
        - $ref: '#/channels/socket/messages/server_error'
  ask_typing:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_typing'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_close:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_close'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_ping:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_ping'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_pong'
        - $ref: '#/channels/socket/messages/server_error'
  ask_accept:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_accept'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_decline:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_decline'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_take:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_take'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_seat:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_seat'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_queue:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_queue'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_queue'
        - $ref: '#/channels/socket/messages/server_error'
  ask_transfer:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_transfer'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_about:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_about'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_dismiss:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_dismiss'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_visit:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_visit'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_trigger:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_trigger'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_handoff:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_handoff'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_watch:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_watch'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  ask_inbox:
    action: receive
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/client_inbox'
    reply:
      channel:
        $ref: '#/channels/socket'
      messages:
        - $ref: '#/channels/socket/messages/server_ok'
        - $ref: '#/channels/socket/messages/server_error'
  push:
    action: send
    channel:
      $ref: '#/channels/socket'
    messages:
      - $ref: '#/channels/socket/messages/server_event'
      - $ref: '#/channels/socket/messages/server_typing'
      - $ref: '#/channels/socket/messages/server_presence'
      - $ref: '#/channels/socket/messages/server_cursor'
      - $ref: '#/channels/socket/messages/server_drain'
      - $ref: '#/channels/socket/messages/server_seat'
      - $ref: '#/channels/socket/messages/server_place'
      - $ref: '#/channels/socket/messages/server_triggers'
      - $ref: '#/channels/socket/messages/server_inbox'
      - $ref: '#/channels/socket/messages/server_error'
components:
  messages:
    client_hello:
      name: hello
      payload:
        type: object
        required: [id, hello]
        properties:
          id:
            $ref: '#/components/schemas/id'
          hello:
            $ref: '#/components/schemas/ask_hello'
      x-golden:
        - ../proto/golden/client/client-hello.json
        - ../proto/golden/client/client-hello-resume.json
        - ../proto/golden/client/client-hello-watch.json
    client_send:
      name: send
      payload:
        type: object
        required: [id, send]
        properties:
          id:
            $ref: '#/components/schemas/id'
          send:
            $ref: '#/components/schemas/ask_send'
      x-golden:
        - ../proto/golden/client/client-send.json
        - ../proto/golden/client/client-send-numbered.json
        - ../proto/golden/client/client-send-reply.json
        - ../proto/golden/client/client-send-note.json
        - ../proto/golden/client/client-send-edit.json
        - ../proto/golden/client/client-send-recall.json
        - ../proto/golden/client/client-send-react.json
        - ../proto/golden/client/client-send-label.json
        - ../proto/golden/client/client-send-snooze.json
        - ../proto/golden/client/client-send-reopen.json
        - ../proto/golden/client/client-send-rate.json
        - ../proto/golden/client/client-send-decline.json
        - ../proto/golden/client/client-send-attachments.json
        - ../proto/golden/client/client-send-encrypted.json
    client_history:
      name: history
      payload:
        type: object
        required: [id, history]
        properties:
          id:
            $ref: '#/components/schemas/id'
          history:
            $ref: '#/components/schemas/ask_history'
      x-golden:
        - ../proto/golden/client/client-history-after.json
        - ../proto/golden/client/client-history-before.json
        - ../proto/golden/client/client-history-latest.json
    client_cursor:
      name: cursor
      payload:
        type: object
        required: [id, cursor]
        properties:
          id:
            $ref: '#/components/schemas/id'
          cursor:
            $ref: '#/components/schemas/ask_cursor'
      x-golden:
        - ../proto/golden/client/client-cursor.json
        - ../proto/golden/client/client-cursor-read.json
    client_typing:
      name: typing
      payload:
        type: object
        required: [id, typing]
        properties:
          id:
            $ref: '#/components/schemas/id'
          typing:
            $ref: '#/components/schemas/ask_typing'
      x-golden:
        - ../proto/golden/client/client-typing.json
        - ../proto/golden/client/client-typing-off.json
        - ../proto/golden/client/client-typing-draft.json
    client_close:
      name: close
      payload:
        type: object
        required: [id, close]
        properties:
          id:
            $ref: '#/components/schemas/id'
          close:
            $ref: '#/components/schemas/ask_close'
      x-golden:
        - ../proto/golden/client/client-close.json
        - ../proto/golden/client/client-close-seen.json
        - ../proto/golden/client/client-close-reason.json
    client_ping:
      name: ping
      payload:
        type: object
        required: [id, ping]
        properties:
          id:
            $ref: '#/components/schemas/id'
          ping:
            $ref: '#/components/schemas/ask_ping'
      x-golden:
        - ../proto/golden/client/client-ping.json
        - ../proto/golden/client/client-ping-heads.json
    client_accept:
      name: accept
      payload:
        type: object
        required: [id, accept]
        properties:
          id:
            $ref: '#/components/schemas/id'
          accept:
            $ref: '#/components/schemas/ask_accept'
      x-golden:
        - ../proto/golden/client/client-accept.json
    client_decline:
      name: decline
      payload:
        type: object
        required: [id, decline]
        properties:
          id:
            $ref: '#/components/schemas/id'
          decline:
            $ref: '#/components/schemas/ask_decline'
      x-golden:
        - ../proto/golden/client/client-decline.json
    client_take:
      name: take
      payload:
        type: object
        required: [id, take]
        properties:
          id:
            $ref: '#/components/schemas/id'
          take:
            $ref: '#/components/schemas/ask_take'
      x-golden:
        - ../proto/golden/client/client-take.json
    client_seat:
      name: seat
      payload:
        type: object
        required: [id, seat]
        properties:
          id:
            $ref: '#/components/schemas/id'
          seat:
            $ref: '#/components/schemas/ask_seat'
      x-golden:
        - ../proto/golden/client/client-seat.json
    client_queue:
      name: queue
      payload:
        type: object
        required: [id, queue]
        properties:
          id:
            $ref: '#/components/schemas/id'
          queue:
            $ref: '#/components/schemas/ask_queue'
      x-golden:
        - ../proto/golden/client/client-queue.json
        - ../proto/golden/client/client-queue-limit.json
    client_transfer:
      name: transfer
      payload:
        type: object
        required: [id, transfer]
        properties:
          id:
            $ref: '#/components/schemas/id'
          transfer:
            $ref: '#/components/schemas/ask_transfer'
      x-golden:
        - ../proto/golden/client/client-transfer-agent.json
        - ../proto/golden/client/client-transfer-team.json
        - ../proto/golden/client/client-transfer-queue.json
    client_about:
      name: about
      payload:
        type: object
        required: [id, about]
        properties:
          id:
            $ref: '#/components/schemas/id'
          about:
            $ref: '#/components/schemas/ask_about'
      x-golden:
        - ../proto/golden/client/client-about.json
        - ../proto/golden/client/client-about-empty.json
        - ../proto/golden/client/client-about-app.json
        - ../proto/golden/client/client-about-form.json
    client_dismiss:
      name: dismiss
      payload:
        type: object
        required: [id, dismiss]
        properties:
          id:
            $ref: '#/components/schemas/id'
          dismiss:
            $ref: '#/components/schemas/ask_dismiss'
      x-golden:
        - ../proto/golden/client/client-dismiss.json
    client_watch:
      name: watch
      payload:
        type: object
        required: [id, watch]
        properties:
          id:
            $ref: '#/components/schemas/id'
          watch:
            $ref: '#/components/schemas/ask_watch'
      x-golden:
        - ../proto/golden/client/client-watch.json
        - ../proto/golden/client/client-watch-off.json
        - ../proto/golden/client/client-watch-seq.json
    client_inbox:
      name: inbox
      payload:
        type: object
        required: [id, inbox]
        properties:
          id:
            $ref: '#/components/schemas/id'
          inbox:
            $ref: '#/components/schemas/ask_inbox'
      x-golden:
        - ../proto/golden/client/client-inbox.json
        - ../proto/golden/client/client-inbox-off.json
    client_visit:
      name: visit
      payload:
        type: object
        required: [id, visit]
        properties:
          id:
            $ref: '#/components/schemas/id'
          visit:
            $ref: '#/components/schemas/ask_visit'
      x-golden:
        - ../proto/golden/client/client-visit.json
        - ../proto/golden/client/client-visit-least.json
    client_trigger:
      name: trigger
      payload:
        type: object
        required: [id, trigger]
        properties:
          id:
            $ref: '#/components/schemas/id'
          trigger:
            $ref: '#/components/schemas/ask_trigger'
      x-golden:
        - ../proto/golden/client/client-trigger.json
    client_handoff:
      name: handoff
      payload:
        type: object
        required: [id, handoff]
        properties:
          id:
            $ref: '#/components/schemas/id'
          handoff:
            $ref: '#/components/schemas/ask_handoff'
      x-golden:
        - ../proto/golden/client/client-handoff.json
    server_welcome:
      name: welcome
      payload:
        type: object
        required: [id, welcome]
        properties:
          id:
            $ref: '#/components/schemas/id'
          welcome:
            $ref: '#/components/schemas/say_welcome'
      x-golden:
        - ../proto/golden/client/server-welcome.json
        - ../proto/golden/client/server-welcome-empty.json
    server_ack:
      name: ack
      payload:
        type: object
        required: [id, ack]
        properties:
          id:
            $ref: '#/components/schemas/id'
          ack:
            $ref: '#/components/schemas/say_ack'
      x-golden:
        - ../proto/golden/client/server-ack.json
        - ../proto/golden/client/server-ack-dup.json
        - ../proto/golden/client/server-ack-text.json
    server_history:
      name: history
      payload:
        type: object
        required: [id, history]
        properties:
          id:
            $ref: '#/components/schemas/id'
          history:
            $ref: '#/components/schemas/say_history'
      x-golden:
        - ../proto/golden/client/server-history.json
        - ../proto/golden/client/server-history-empty.json
    server_cursor:
      name: cursor
      payload:
        type: object
        required: [cursor]
        properties:
          id:
            $ref: '#/components/schemas/id'
          cursor:
            $ref: '#/components/schemas/say_cursor'
      x-golden:
        - ../proto/golden/client/server-cursor.json
        - ../proto/golden/client/server-cursor-push.json
    server_ok:
      name: ok
      payload:
        type: object
        required: [id, ok]
        properties:
          id:
            $ref: '#/components/schemas/id'
          ok:
            $ref: '#/components/schemas/say_ok'
      x-golden:
        - ../proto/golden/client/server-ok.json
    server_pong:
      name: pong
      payload:
        type: object
        required: [pong]
        properties:
          id:
            $ref: '#/components/schemas/id'
          pong:
            $ref: '#/components/schemas/say_pong'
      x-golden:
        - ../proto/golden/client/server-pong.json
    server_error:
      name: error
      payload:
        type: object
        required: [error]
        properties:
          id:
            $ref: '#/components/schemas/id'
          error:
            $ref: '#/components/schemas/say_error'
      x-golden:
        - ../proto/golden/client/server-error-already_hello.json
        - ../proto/golden/client/server-error-bad_cid.json
        - ../proto/golden/client/server-error-bad_request.json
        - ../proto/golden/client/server-error-cid_gap.json
        - ../proto/golden/client/server-error-closed.json
        - ../proto/golden/client/server-error-forbidden.json
        - ../proto/golden/client/server-error-frame_too_large.json
        - ../proto/golden/client/server-error-hello_expected.json
        - ../proto/golden/client/server-error-hello_timeout.json
        - ../proto/golden/client/server-error-internal.json
        - ../proto/golden/client/server-error-malformed.json
        - ../proto/golden/client/server-error-method_not_allowed.json
        - ../proto/golden/client/server-error-not_found.json
        - ../proto/golden/client/server-error-overloaded.json
        - ../proto/golden/client/server-error-rate_limited.json
        - ../proto/golden/client/server-error-too_large.json
        - ../proto/golden/client/server-error-too_slow.json
        - ../proto/golden/client/server-error-unauthorized.json
        - ../proto/golden/client/server-error-unavailable.json
        - ../proto/golden/client/server-error-unknown_verb.json
        - ../proto/golden/client/server-error-unsupported_media.json
    server_event:
      name: event
      payload:
        type: object
        required: [event]
        properties:
          id:
            $ref: '#/components/schemas/id'
          event:
            $ref: '#/components/schemas/say_event'
      x-golden:
        - ../proto/golden/client/server-event-assigned.json
        - ../proto/golden/client/server-event-assigned-name.json
        - ../proto/golden/client/server-event-message-choices.json
        - ../proto/golden/client/server-event-closed.json
        - ../proto/golden/client/server-event-closed-system.json
        - ../proto/golden/client/server-event-queued.json
        - ../proto/golden/client/server-event-closed-reason.json
        - ../proto/golden/client/server-event-message-reply.json
        - ../proto/golden/client/server-event-note.json
        - ../proto/golden/client/server-event-edited.json
        - ../proto/golden/client/server-event-recalled.json
        - ../proto/golden/client/server-event-reaction.json
        - ../proto/golden/client/server-event-label.json
        - ../proto/golden/client/server-event-snoozed.json
        - ../proto/golden/client/server-event-message-bot.json
        - ../proto/golden/client/server-event-note-bot.json
        - ../proto/golden/client/server-event-reopened.json
        - ../proto/golden/client/server-event-rated.json
        - ../proto/golden/client/server-event-prompt.json
        - ../proto/golden/client/server-event-invited.json
        - ../proto/golden/client/server-event-declined.json
        - ../proto/golden/client/server-event-attribute.json
        - ../proto/golden/client/server-event-merged.json
        - ../proto/golden/client/server-event-gone.json
        - ../proto/golden/client/server-event-erased.json
        - ../proto/golden/client/server-event-hidden.json
        - ../proto/golden/client/server-event-encrypted.json
        - ../proto/golden/client/server-event-message.json
        - ../proto/golden/client/server-event-message-agent.json
        - ../proto/golden/client/server-event-message-attachments.json
    server_typing:
      name: typing
      payload:
        type: object
        required: [typing]
        properties:
          id:
            $ref: '#/components/schemas/id'
          typing:
            $ref: '#/components/schemas/say_typing'
      x-golden:
        - ../proto/golden/client/server-typing.json
        - ../proto/golden/client/server-typing-draft.json
        - ../proto/golden/client/server-typing-bot.json
    server_presence:
      name: presence
      payload:
        type: object
        required: [presence]
        properties:
          id:
            $ref: '#/components/schemas/id'
          presence:
            $ref: '#/components/schemas/say_presence'
      x-golden:
        - ../proto/golden/client/server-presence.json
    server_drain:
      name: drain
      payload:
        type: object
        required: [drain]
        properties:
          id:
            $ref: '#/components/schemas/id'
          drain:
            $ref: '#/components/schemas/say_drain'
      x-golden:
        - ../proto/golden/client/server-drain.json
    server_seat:
      name: seat
      payload:
        type: object
        required: [seat]
        properties:
          id:
            $ref: '#/components/schemas/id'
          seat:
            $ref: '#/components/schemas/say_seat'
      x-golden:
        - ../proto/golden/client/server-seat.json
        - ../proto/golden/client/server-seat-empty.json
        - ../proto/golden/client/server-seat-mention.json
    server_queue:
      name: queue
      payload:
        type: object
        required: [id, queue]
        properties:
          id:
            $ref: '#/components/schemas/id'
          queue:
            $ref: '#/components/schemas/say_queue'
      x-golden:
        - ../proto/golden/client/server-queue.json
    server_inbox:
      name: inbox
      payload:
        type: object
        required: [inbox]
        properties:
          inbox:
            $ref: '#/components/schemas/say_inbox'
      x-golden:
        - ../proto/golden/client/server-inbox.json
        - ../proto/golden/client/server-inbox-gone.json
    server_place:
      name: place
      payload:
        type: object
        required: [place]
        properties:
          id:
            $ref: '#/components/schemas/id'
          place:
            $ref: '#/components/schemas/say_place'
      x-golden:
        - ../proto/golden/client/server-place.json
        - ../proto/golden/client/server-place-unknown.json
        - ../proto/golden/client/server-place-closed.json
    server_triggers:
      name: triggers
      payload:
        type: object
        required: [triggers]
        properties:
          id:
            $ref: '#/components/schemas/id'
          triggers:
            $ref: '#/components/schemas/say_triggers'
      x-golden:
        - ../proto/golden/client/server-triggers.json
        - ../proto/golden/client/server-triggers-none.json
  schemas:
    # Verbs, client to node.
    ask_hello:
      type: object
      required: [token, device]
      properties:
        token:
          type: string
          minLength: 1
          maxLength: 256
        device:
          type: string
          minLength: 1
          maxLength: 64
        resume:
          type: array
          maxItems: 500
          items:
            $ref: '#/components/schemas/session_seq'
        defer_tickets:
          type: boolean
          description: For agents, in JSON. Follow a ticket that is not in resume only once a ping names it in heads.
    envelope:
      description: An end-to-end encrypted message or note, with bytes in Base64. See reference/end-to-end.md.
      type: object
      required: [key, data]
      properties:
        key:
          type: integer
          minimum: 1
        wrapped:
          type: string
          pattern: '^[A-Za-z0-9+/]*={0,2}$'
        data:
          type: string
          pattern: '^[A-Za-z0-9+/]*={0,2}$'
        note:
          type: boolean
        mentions:
          type: array
          maxItems: 16
          items:
            $ref: '#/components/schemas/agent'
    ask_send:
      description: >-
        Sends a message or an action. Set exactly one of text, encrypted, note, edit, recall, react, label, snooze, reopen, rate or decline.
        Use reply_to only with text. Lengths are in UTF-8 bytes.
      type: object
      required: [session, cid]
      properties:
        session:
          $ref: '#/components/schemas/session'
        cid:
          type: string
          minLength: 1
          maxLength: 64
        text:
          type: string
          minLength: 0
          maxLength: 16384
        reply_to:
          $ref: '#/components/schemas/seq'
        encrypted:
          $ref: '#/components/schemas/envelope'
        attachments:
          description: The IDs of the sender's uploads. If there are any, text can be empty or omitted.
          type: array
          maxItems: 8
          items:
            type: string
            pattern: '^[0-9a-f]{32}$'
        note:
          type: object
          required: [text]
          properties:
            text:
              type: string
              minLength: 1
              maxLength: 16384
            mentions:
              type: array
              maxItems: 16
              items:
                $ref: '#/components/schemas/agent'
        edit:
          type: object
          required: [of, text]
          properties:
            of:
              $ref: '#/components/schemas/seq'
            text:
              type: string
              minLength: 1
              maxLength: 16384
        recall:
          type: object
          required: [of]
          properties:
            of:
              $ref: '#/components/schemas/seq'
        react:
          type: object
          required: [of, emoji]
          properties:
            of:
              $ref: '#/components/schemas/seq'
            emoji:
              type: string
              minLength: 1
              maxLength: 64
            "on":
              type: boolean
              default: true
        label:
          type: object
          required: [label]
          properties:
            label:
              type: string
              minLength: 1
              maxLength: 64
            "on":
              type: boolean
              default: true
        snooze:
          type: object
          required: [conversation, until]
          properties:
            conversation:
              type: integer
            until:
              $ref: '#/components/schemas/ts'
        reopen:
          type: object
          required: [conversation]
          properties:
            conversation:
              type: integer
        rate:
          type: object
          required: [conversation, score]
          properties:
            conversation:
              type: integer
            score:
              type: integer
              minimum: 1
              maximum: 5
            comment:
              type: string
              maxLength: 2000
        decline:
          type: object
          required: [of]
          properties:
            of:
              $ref: '#/components/schemas/seq'
        "n":
          type: integer
          minimum: 1
    ask_history:
      description: Fetches a page of events. You cannot combine after and before.
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        after:
          $ref: '#/components/schemas/seq'
        before:
          $ref: '#/components/schemas/seq'
        limit:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
    ask_cursor:
      description: Updates your delivery and read receipts. Set received, read, or both.
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        received:
          $ref: '#/components/schemas/seq'
        read:
          $ref: '#/components/schemas/seq'
    ask_typing:
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        "on":
          type: boolean
          default: true
        draft:
          type: string
          maxLength: 1024
          description: The visitor's unsent text. Only agents see it.
    ask_close:
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        seen:
          type: integer
          minimum: 0
          description: The seq of the last event that the client has. A conversation that started later is not closed.
        reason:
          type: string
          maxLength: 256
          description: The agent's reason for closing the conversation. Visitors see only the system's reason, merged.
    ask_ping:
      type: object
      properties:
        heads:
          type: array
          maxItems: 500
          items:
            $ref: '#/components/schemas/session_seq'
    ask_accept:
      type: object
      required: [session, offer]
      properties:
        session:
          $ref: '#/components/schemas/session'
        offer:
          type: integer
          minimum: 0
    ask_decline:
      type: object
      required: [session, offer]
      properties:
        session:
          $ref: '#/components/schemas/session'
        offer:
          type: integer
          minimum: 0
    ask_take:
      type: object
      required: [session, conversation]
      properties:
        session:
          $ref: '#/components/schemas/session'
        conversation:
          type: integer
          minimum: 0
    ask_seat:
      type: object
      required: [state]
      properties:
        state:
          type: string
          enum: [online, busy, away]
    ask_queue:
      type: object
      properties:
        limit:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
    ask_transfer:
      description: Transfers the conversation to an agent or a team. If you set neither, it returns to the queue.
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        agent:
          type: string
          pattern: '^a(0|[1-9][0-9]*)$'
        team:
          $ref: '#/components/schemas/team'
        seen:
          type: integer
          minimum: 0
    ask_about:
      description: Sends page data for routing rules and agents. Lengths are in UTF-8 bytes, and control characters are not allowed.
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        team:
          $ref: '#/components/schemas/team'
        facts:
          type: object
          maxProperties: 32
          propertyNames:
            minLength: 1
            maxLength: 64
          additionalProperties:
            type: string
            maxLength: 1024
        channel:
          description: The channel that the visitor uses. Defaults to web.
          enum: [web, app]
        form:
          description: The facts are the visitor's form answers, which page data never replaces. Defaults to false.
          type: boolean
    ask_dismiss:
      type: object
      required: [session, seq]
      properties:
        session:
          $ref: '#/components/schemas/session'
        seq:
          $ref: '#/components/schemas/seq'
    ask_watch:
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
        "on":
          type: boolean
          default: true
        seq:
          $ref: '#/components/schemas/seq'
    ask_inbox:
      type: object
      properties:
        "on":
          type: boolean
          default: true
        lists:
          type: array
          maxItems: 8
          description: Receive entries only for conversations in these lists. JSON only.
          items:
            type: object
            properties:
              states:
                type: array
                maxItems: 8
                items:
                  type: string
                  enum: [open, waiting, snoozed, closed, bot]
              agent:
                type: string
                pattern: '^a[0-9]+$'
              team:
                type: string
                pattern: '^t[0-9]+$'
    ask_visit:
      type: object
      required: [session, trail]
      properties:
        session:
          $ref: '#/components/schemas/session'
        trail:
          type: array
          minItems: 1
          maxItems: 20
          items:
            type: object
            required: [url, at]
            properties:
              url:
                type: string
                maxLength: 512
              title:
                type: string
                maxLength: 128
              at:
                $ref: '#/components/schemas/ts'
        referrer:
          description: The URL that the visitor came from. Omit it unless it uses http or https.
          type: string
          maxLength: 512
        visits:
          type: integer
    ask_trigger:
      type: object
      required: [session, trigger]
      properties:
        session:
          $ref: '#/components/schemas/session'
        trigger:
          type: string
          maxLength: 64
    ask_handoff:
      description: A visitor asks for a person. It has no effect if no bot has the conversation.
      type: object
      required: [session]
      properties:
        session:
          $ref: '#/components/schemas/session'
    # Responses and pushes, node to client.
    say_welcome:
      type: object
      required: [node, ping_s, sessions]
      properties:
        node:
          type: string
          examples: [n1]
        ping_s:
          type: integer
        sessions:
          type: array
          items:
            $ref: '#/components/schemas/session_head'
    say_ack:
      type: object
      required: [session, cid, seq, ts]
      properties:
        session:
          $ref: '#/components/schemas/session'
        cid:
          type: string
          minLength: 1
          maxLength: 64
        seq:
          $ref: '#/components/schemas/seq'
        ts:
          $ref: '#/components/schemas/ts'
        dup:
          const: true
        text:
          type: string
          description: The stored text, if a message filter changed it.
    say_history:
      type: object
      required: [session, events, head]
      properties:
        session:
          $ref: '#/components/schemas/session'
        events:
          type: array
          maxItems: 200
          items:
            $ref: '#/components/schemas/say_event'
        head:
          $ref: '#/components/schemas/seq'
    say_cursor:
      type: object
      required: [session, from, received, read]
      properties:
        session:
          $ref: '#/components/schemas/session'
        from:
          $ref: '#/components/schemas/party'
        received:
          $ref: '#/components/schemas/seq'
        read:
          $ref: '#/components/schemas/seq'
    say_ok:
      type: object
      properties: {}
    say_pong:
      type: object
      required: [heads]
      properties:
        heads:
          type: array
          items:
            $ref: '#/components/schemas/session_head'
    say_error:
      type: object
      required: [code, message]
      properties:
        code:
          $ref: '#/components/schemas/error_code'
        message:
          type: string
        retry_after_ms:
          type: integer
        expected_n:
          type: integer
    say_event:
      description: >-
        An entry in a session. Its fields depend on kind, and are listed here with optional fields in brackets.
        Conversation events are message (from, text, [attachments], [reply_to], [choices], [cid]), assigned (agent, [name]),
        closed (by, [reason], which visitors receive only for a merge) and queued (by).
        Action events all have from and an optional cid. They are note (text, [mentions], [attachments]), edited (of, text), recalled (of),
        reaction (of, emoji, "on"), label (label, "on"), snoozed (conversation, until), reopened (conversation),
        rated (conversation, score, [comment]), attribute (whose, name, [value]), merged (earlier, upto),
        prompt (trigger, text, [name]), invited (text, until) and declined (of).
        An erased event has upto. The placeholders hidden and gone have no additional fields, except that
        agents receive the state of a message to a channel as hidden with delivery.
        An encrypted event is a message or note with its ciphertext in encrypted, and a placeholder in text.
        A bot's events are from the system and have bot. The text of its messages is Markdown.
      type: object
      required: [session, seq, kind, ts]
      properties:
        session:
          $ref: '#/components/schemas/session'
        seq:
          $ref: '#/components/schemas/seq'
        kind:
          enum: [message, assigned, closed, queued, note, edited, recalled, reaction, label, snoozed, reopened, rated, attribute, merged, prompt, invited, declined, gone, erased, hidden, encrypted]
        encrypted:
          $ref: '#/components/schemas/envelope'
        from:
          $ref: '#/components/schemas/party'
        text:
          type: string
        cid:
          type: string
          minLength: 1
          maxLength: 64
        reply_to:
          $ref: '#/components/schemas/seq'
        attachments:
          type: array
          maxItems: 8
          items:
            type: object
            required: [id, name, type, bytes, url]
            properties:
              id:
                type: string
                pattern: '^[0-9a-f]{32}$'
              name:
                type: string
              type:
                type: string
              bytes:
                type: integer
              width:
                type: integer
              height:
                type: integer
              url:
                type: string
              thumbnail:
                type: string
        choices:
          type: array
          maxItems: 6
          items:
            type: string
        of:
          $ref: '#/components/schemas/seq'
        mentions:
          type: array
          items:
            $ref: '#/components/schemas/agent'
        emoji:
          type: string
        label:
          type: string
        "on":
          type: boolean
        conversation:
          type: integer
        until:
          $ref: '#/components/schemas/ts'
        score:
          type: integer
        comment:
          type: string
        trigger:
          type: string
        whose:
          enum: [visitor, conversation]
        name:
          type: string
        value:
          type: string
        upto:
          $ref: '#/components/schemas/seq'
        agent:
          $ref: '#/components/schemas/agent'
        by:
          $ref: '#/components/schemas/party'
        reason:
          type: string
        bot:
          $ref: '#/components/schemas/bot'
        delivery:
          type: object
          required: [of, state]
          properties:
            of:
              $ref: '#/components/schemas/seq'
            state:
              enum: [queued, sent, failed]
            reason:
              enum: [window_closed, quota_used, unreachable, some_recipients, unsupported, account_off, unconfirmed, unsubscribed, expired, other]
            detail:
              type: string
            platform_id:
              type: string
        ts:
          $ref: '#/components/schemas/ts'
    bot:
      type: object
      required: [id, name]
      properties:
        id:
          type: string
          pattern: '^b[0-9]+$'
        name:
          type: string
        record:
          description: Explains an answer or a handoff. Only in private notes.
          type: object
          required: [question_seq, step, steps, entries, confidence, handoff]
          properties:
            question_seq:
              $ref: '#/components/schemas/seq'
            step:
              enum: [knowledge, llm, suggestions, webhook, null]
            steps:
              type: array
              items:
                enum: [handoff_intent, entities, sentiment, knowledge, llm, suggestions, fallback, webhook]
            entries:
              type: array
              items:
                type: string
            confidence:
              type: [number, "null"]
              minimum: 0
              maximum: 1
            handoff:
              enum: [requested, upset, low_confidence, entry, timeout, llm, disabled, taken_over, needs_agent, null]
    say_typing:
      type: object
      required: [session, from, "on"]
      properties:
        session:
          $ref: '#/components/schemas/session'
        from:
          $ref: '#/components/schemas/party'
        "on":
          type: boolean
        draft:
          type: string
          description: The visitor's unsent text, or the next part of a bot's answer.
        offset:
          type: integer
          minimum: 0
          description: The position of draft in a bot's answer, in UTF-8 bytes.
        bot:
          $ref: '#/components/schemas/bot'
    say_presence:
      type: object
      required: [session, who, online]
      properties:
        session:
          $ref: '#/components/schemas/session'
        who:
          $ref: '#/components/schemas/party'
        online:
          type: boolean
    say_drain:
      type: object
      required: [retry_ms]
      properties:
        retry_ms:
          type: integer
    say_seat:
      type: object
      required: [state, offers]
      properties:
        state:
          type: string
          enum: [offline, online, busy, away]
        offers:
          type: array
          items:
            type: object
            required: [session, offer, until]
            properties:
              session:
                $ref: '#/components/schemas/session'
              offer:
                type: integer
              until:
                type: integer
                description: A timestamp in Unix milliseconds.
        mentions:
          type: array
          maxItems: 100
          items:
            type: object
            required: [session, seq]
            properties:
              session:
                $ref: '#/components/schemas/session'
              seq:
                $ref: '#/components/schemas/seq'
    say_queue:
      type: object
      required: [waiting, total]
      properties:
        waiting:
          type: array
          maxItems: 200
          items:
            type: object
            required: [session, conversation, priority, since]
            properties:
              session:
                $ref: '#/components/schemas/session'
              conversation:
                type: integer
              team:
                $ref: '#/components/schemas/team'
              priority:
                type: integer
              since:
                type: integer
                description: A timestamp in Unix milliseconds.
        total:
          type: integer
    say_inbox:
      type: object
      required: [lines]
      properties:
        reload:
          type: boolean
          description: With lists, true if an update may have been missed.
        replying:
          type: array
          description: With lists, the agents who are writing a reply to an email.
          items:
            type: object
            required: [session, agent]
            properties:
              session:
                $ref: '#/components/schemas/session'
              agent:
                type: string
        moved:
          type: array
          description: With lists, the other conversations whose state, agent or team may have changed.
          items:
            $ref: '#/components/schemas/session'
        lines:
          type: array
          maxItems: 200
          items:
            type: object
            description: An inbox entry, in the same format as the items of lines in GET /v1/inbox.
            required: [session, visitor, state, conversation, labels, channel, identified, text, at_ms, unread]
            properties:
              session:
                $ref: '#/components/schemas/session'
              visitor:
                type: string
              state:
                type: string
                enum: [open, waiting, snoozed, closed, bot]
              conversation:
                type: integer
              agent:
                type: [string, 'null']
              team:
                type: [string, 'null']
              labels:
                type: array
                items:
                  type: string
              channel:
                type: string
              name:
                type: [string, 'null']
              email:
                type: [string, 'null']
              identified:
                type: boolean
              text:
                type: string
              by:
                type: [string, 'null']
                enum: [visitor, agent, system, null]
              author:
                type: [string, 'null']
              at_ms:
                type: integer
              waits_since_ms:
                type: [integer, 'null']
              unread:
                type: integer
              score:
                type: [integer, 'null']
              comment:
                type: [string, 'null']
              snoozed_until_ms:
                type: [integer, 'null']
              sla:
                type: object
                description: The deadlines for the next reply, if an SLA target applies.
              left_ms:
                type: integer
              message_ms:
                type: integer
                description: When the last message was stored.
        gone:
          type: array
          items:
            $ref: '#/components/schemas/session'
    say_place:
      type: object
      required: [session, position]
      properties:
        session:
          $ref: '#/components/schemas/session'
        position:
          type: integer
          minimum: 0
        wait_ms:
          type: integer
          minimum: 0
        opens:
          type: integer
          description: Present outside business hours. The next opening time in Unix milliseconds, or 0 if it is unknown.
    say_triggers:
      type: object
      required: [session, triggers]
      properties:
        session:
          $ref: '#/components/schemas/session'
        triggers:
          type: array
          maxItems: 32
          items:
            type: object
            required: [trigger]
            properties:
              trigger:
                type: string
              page_s:
                type: integer
                description: The number of seconds that the visitor must spend on this page.
              site_s:
                type: integer
                description: The number of seconds that the visit must last.
              scroll:
                type: integer
                minimum: 0
                maximum: 100
    # Shared.
    team:
      type: string
      pattern: '^t[1-9][0-9]*$'
      examples: [t2]
    session_seq:
      type: object
      required: [session, seq]
      properties:
        session:
          $ref: '#/components/schemas/session'
        seq:
          $ref: '#/components/schemas/seq'
        watch:
          type: boolean
          description: Only valid in resume. Set it to true to continue watching the session as a supervisor.
    session_head:
      type: object
      required: [session, head]
      properties:
        session:
          $ref: '#/components/schemas/session'
        head:
          $ref: '#/components/schemas/seq'
    party:
      description: A visitor, an agent or the system. Only visitors and agents have an id.
      type: object
      required: [kind]
      properties:
        kind:
          enum: [visitor, agent, system]
        id:
          type: string
    id:
      type: integer
      minimum: 0
    seq:
      type: integer
      minimum: 0
    ts:
      description: A timestamp in Unix milliseconds.
      type: integer
    session:
      type: string
      pattern: '^[0-9a-f]{32}$'
    agent:
      type: string
      pattern: '^a[0-9]+$'
    error_code:
      type: string
      enum:
        - malformed
        - unknown_verb
        - bad_request
        - bad_cid
        - cid_gap
        - too_large
        - frame_too_large
        - unauthorized
        - forbidden
        - not_found
        - closed
        - hello_expected
        - hello_timeout
        - already_hello
        - unsupported_media
        - method_not_allowed
        - rate_limited
        - overloaded
        - unavailable
        - too_slow
        - internal
