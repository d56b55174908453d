// The fake cluster's fixed responses, such as backups, drills, settings, tokens and a message trace.

export function responsesAt(now: number): Record<string, unknown> {
  const setting = (name: string, value: string | null, fallback: string | null, most: number | null) => ({
    name,
    value,
    default: fallback,
    type: most === null ? 'filter' : 'number',
    least: most === null ? null : 0,
    most,
    about: 'What it is.',
  })
  const step = (name: string, node: string, after_ms: number, party: string | null = null) => ({
    step: name,
    node,
    at_ms: now + after_ms,
    party,
    term: name === 'committed' ? 12 : null,
    index: name === 'committed' ? 48_211 : null,
    nodes: null,
  })
  const drill = (shard: string, leader_before: string, leader_after: string, gap_ms: number) => ({
    shard,
    leader_before,
    leader_after,
    gap_ms,
  })
  return {
    'GET upgrade': {
      version: 14,
      next: 15,
      finalize_at_ms: now + 86_400_000,
      nodes: ['n1', 'n2', 'n3'].map(node => ({ node, min: 14, max: 15 })),
      shards: [],
    },
    'GET backups': {
      backup: {
        id: 'b1',
        to: 's3://pinemoss/backups',
        state: 'done',
        rows: 1_284_117,
        bytes: 3.2e9,
        chunks: 812,
        chunks_new: 14,
        bytes_stored: 41e6,
        objects: 52_310,
        objects_new: 214,
        objects_omitted: 0,
        took_ms: 48_000,
      },
    },
    'GET backups/schedule': {
      schedule: { location: 's3://pinemoss/backups', every_s: 86_400, keep: 7 },
      next_ms: now + 72_000_000,
      running_on: null,
      last_success: { id: 'b2', location: 's3://pinemoss/backups', at_ms: now - 14_400_000, error: null },
      last_failure: null,
      has_failed: false,
      is_overdue: false,
    },
    'GET drills': {
      drills: [
        { kind: 'leader', node: 'n2', started_ms: now - 60_000, for_ms: 3000, shards: [drill('g2', 'n2', 'n1', 312)] },
      ],
    },
    'GET load': {
      nodes: [0, 2, 0].map((level, index) => ({
        node: `n${index + 1}`,
        level,
        latency_ms: 15 + 140 * level,
        memory_percent: 41 + index,
        allocator: { fragmentation: 0.07 },
        compaction_debt_bytes: level * 9e8,
        search_lag: level * 24_000,
        cpu: [
          { site: 'site1', agent: null, seconds: 412, cores: 0.11 },
          { site: 'site1', agent: `a${index + 1}`, seconds: 9, cores: 0.004 },
        ],
      })),
    },
    'GET settings/load_shedding': { name: 'load_shedding', value: null },
    'GET alerts': {
      targets: [
        { name: 'on-call', format: 'wecom', host: 'qyapi.weixin.qq.com', has_url: true },
        { name: 'pager', format: 'webhook', host: 'pager.example', has_url: false },
      ],
    },
    'GET encryption': {
      state: 'rewriting',
      nodes: [0, 3e9, 0].map((left, index) => ({
        node: `n${index + 1}`,
        state: left ? 'rewriting' : 'encrypted',
        cipher: 'aes',
        encrypted_bytes: 8e9 - left,
        plain_bytes: left,
        remaining_bytes: left,
        archive_objects: 0,
        error: null,
      })),
    },
    'GET certificates': {
      authorities: [{ authority: 2, pin: 'b7' }],
      nodes: ['n1', 'n2', 'n3'].map(node => ({ node, authority: 2 })),
    },
    'GET audit': {
      head: { seq: 2 },
      cut: { seq: 0 },
      entries: [1, 2].map(seq => ({
        ...{
          seq,
          ts_ms: now - 60_000,
          phase: seq === 1 ? 'begun' : 'done',
          begun: seq - 1,
          status: seq === 1 ? 0 : 200,
        },
        ...{ who: 'admin', address: '10.0.0.9', method: 'PUT', target: '/admin/v1/settings/drain_over_s' },
      })),
    },
    'GET settings': {
      settings: [
        setting('drain_over_s', '9', '5', 600),
        setting('dead_after_s', null, null, 86_400),
        setting('log_filter', null, null, null),
        setting('of_a_newer_build', null, '3', 10),
      ],
    },
    'GET agents': {
      agents: [{ agent: 'a1', name: 'fern', role: 'owner', site: 'site1', suspended: false }],
      next: null,
    },
    'GET sites': {
      sites: [
        { site: 'site1', name: 'demo', closed: false },
        { site: 'site2', name: 'shop', closed: false },
        { site: 'site3', name: 'wholesale', closed: true },
      ],
      next: null,
    },
    'DELETE sites/demo': { erased: 12, next: null },
    'GET api-tokens': {
      tokens: [
        { name: 'ci', role: 'monitor', created_ms: now - 9e8, expires_ms: now + 9e8, expired: false },
        { name: 'deploy', role: 'operator', created_ms: now, expires_ms: null, expired: false },
        { name: 'grafana', role: 'monitor', created_ms: now - 9e9, expires_ms: null, expired: false },
      ],
    },
    'POST api-tokens': { name: 'deploy', role: 'operator', token: 'op_4fJ2mZqk81' },
    'GET totp': { enabled: false, recovery_codes_left: 0 },
    'POST join-tokens': { token: 'join.4fJ2mZqk81', expires_in_s: 900 },
    'GET sessions': { sessions: [{ session: 's7f3k', head: 13 }], next: null, missing: [] },
    'GET sessions/s7f3k/messages/13/trace': {
      session: 's7f3k',
      seq: 13,
      shard: 'g5',
      event: 'message',
      from: 'visitor',
      ts_ms: now,
      steps: [
        step('accepted', 'n1', 0),
        step('committed', 'n3', 4),
        step('routed', 'n3', 4),
        step('acked', 'n1', 5),
        step('delivered', 'n1', 6, 'a1'),
        step('received', 'n3', 21, 'a1'),
        step('read', 'n3', 3200, 'a1'),
      ],
    },
  }
}
