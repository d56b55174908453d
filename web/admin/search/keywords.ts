/** Other words for each section, by section ID, separated by commas. The search uses both languages at once. */
export const keywordsBySection: Readonly<Record<string, { en: string; zh: string }>> = {
  mail: {
    en: 'mailbox, email, IMAP, SMTP, Gmail, Outlook, Microsoft 365, signature, inboxes, shared inbox, quoting, acknowledgment, email notifications, notification, missed replies, sender, transcript, bounce',
    zh: '邮箱, 邮件, 收信, 邮件签名, 共享收件箱, 引用, 收件确认, 邮件通知, 通知, 错过的回复, 发件人, 留言, 退信',
  },
  channels: {
    en: 'WhatsApp, WeChat, WeCom, Feishu, Lark, Telegram, channel, messaging, away message',
    zh: '微信, 公众号, 企业微信, 飞书, 渠道, 消息平台, 离线消息',
  },
  appearance: {
    en: 'widget appearance, widget, theme, brand, color, logo, greeting, pre-chat form, help center, live chat, away message, offline message, welcome message',
    zh: '聊天窗口, 主题, 品牌, 颜色, 欢迎语, 表单, 帮助中心, 离线消息, 离开消息',
  },
  install: { en: 'installation, snippet, script, embed, website, domain, CORS', zh: '代码, 嵌入, 网站, 域名' },
  link: { en: 'QR code, share, URL', zh: '二维码, 分享, 链接' },
  people: {
    en: 'teammate, agent, user, invite, role, permission, capacity, skill, reset password, deactivate, suspend, disable, reactivate',
    zh: '成员, 客服, 坐席, 用户, 邀请, 角色, 权限, 技能, 重置密码, 停用, 禁用, 离职',
  },
  teams: { en: 'team, group, department', zh: '团队, 分组, 部门, 技能组' },
  routing: {
    en: 'routing rule, rule, assign, queue, round robin, round-robin, load balancing, ticket ownership',
    zh: '分配规则, 规则, 路由, 排队, 轮流分配, 轮询, 工单归属',
  },
  sla: { en: 'service level, response time, overdue, target', zh: '服务水平, 响应时间, 超时, 时限' },
  hours: {
    en: 'opening hours, working hours, office hours, schedule, holiday, time zone, timezone',
    zh: '工作时间, 节假日, 时区, 营业时间',
  },
  triggers: { en: 'triggers, trigger, proactive message, popup, campaign', zh: '触发器, 主动消息, 主动邀请, 弹窗' },
  automations: { en: 'rule, automation, workflow, auto close, auto reply', zh: '规则, 自动化, 工作流, 自动关闭' },
  macros: { en: 'macro, one-click actions', zh: '宏, 快捷操作, 一键操作' },
  'sign-in': {
    en: 'second factor, two-factor, two-step, 2FA, MFA, TOTP, passkey, password, SSO, single sign-on, OIDC, login, session',
    zh: '两步验证, 双因素, 双重验证, 双重认证, 二次验证, 通行密钥, 密码, 单点登录, 登录',
  },
  retention: {
    en: 'data retention, retention, archive, storage, quota, file size, GDPR',
    zh: '数据保留, 保留, 归档, 存储, 配额, 文件大小, 自动删除',
  },
  encryption: { en: 'end-to-end, E2EE, encrypt, recovery code', zh: '端到端, 加密, 恢复码' },
  blocklist: { en: 'block, ban, spam, IP address, blacklist, banned words', zh: '屏蔽, 拉黑, 封禁, 垃圾消息, 敏感词' },
  audit: { en: 'activity, who changed, compliance, log', zh: '操作记录, 日志, 合规' },
  bots: { en: 'bot, chatbot, AI, auto reply, handoff', zh: '机器人, 智能客服, 自动回复, 转人工' },
  'bots/knowledge': {
    en: 'knowledge base, FAQ, article, answer, help center, flow, sample data',
    zh: '知识库, 常见问题, 问答, 文章, 帮助中心, 流程, 示例数据',
  },
  'bots/sources': { en: 'crawl, sitemap, PDF, document', zh: '抓取, 站点地图, 文档' },
  'bots/review': { en: 'unanswered, training, feedback', zh: '未回答, 未知问题, 训练, 反馈' },
  'bots/actions': { en: 'HTTP request, order status, lookup', zh: '接口调用, 订单查询' },
  'bots/llms': {
    en: 'LLMs, LLM, AI, OpenAI, ChatGPT, DeepSeek, Dify, Coze, translation',
    zh: '大模型, 人工智能, 扣子, 翻译',
  },
  canned: {
    en: 'saved reply, saved replies, quick reply, quick replies, canned response, template, shortcut',
    zh: '常用语, 话术, 模板, 快捷回复',
  },
  import: { en: 'import history, migrate, Chatwoot, move, history', zh: '导入历史记录, 迁移, 搬家, 历史记录' },
  labels: { en: 'label, tag, category', zh: '标签, 分类' },
  attributes: { en: 'attributes, attribute, ticket field, custom field, property', zh: '属性, 工单字段, 自定义字段' },
  'attributes/customer': {
    en: 'attributes, attribute, visitor attribute, customer field, custom field, property',
    zh: '属性, 访客属性, 客户字段, 自定义字段',
  },
  reports: {
    en: 'report, CSAT, satisfaction, rating, analytics, statistics, dashboard',
    zh: '报表, 满意度, 评价, 统计, 绩效',
  },
  experiments: { en: 'A/B test, split test, variant', zh: 'A/B 测试, 对照, 灰度' },
  'api-keys': { en: 'API keys, API key, token, scope, integration', zh: 'API 密钥, 密钥, 令牌, 集成' },
  webhooks: { en: 'webhook, callback, event, CRM, integration', zh: '回调, 事件, 推送, 集成' },
  plugins: { en: 'plugin, plug-in, extension, WebAssembly, WASM, filter', zh: '插件, 扩展, 过滤' },
  identity: { en: 'identity verification, HMAC, JWT, signed-in visitors, verify', zh: '签名, 访客身份, 已登录访客' },
  api: { en: 'REST, OpenAPI, documentation, endpoint', zh: '接口文档, 开发文档' },
}
