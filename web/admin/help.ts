import { createContext } from 'preact'
import { guide, type HelpTarget } from '../ui/manual.ts'

/** Each section's place in the manual, by section ID. A section that is missing here does not compile. */
export const helpBySection = {
  channels: guide('team-lead', 'add-a-messaging-channel', '添加渠道'),
  appearance: guide('team-lead', 'customize-the-widget', '自定义聊天窗口'),
  install: guide('team-lead', 'install-the-widget', '安装聊天窗口'),
  link: guide('team-lead', 'share-a-chat-link-or-qr-code', '分享聊天链接或二维码'),
  mail: guide('team-lead', 'send-email-notifications', '发送邮件通知'),
  people: guide('team-lead', 'invite-a-teammate', '邀请成员'),
  teams: guide('team-lead', 'create-a-team', '创建团队'),
  automations: guide('team-lead', 'automate-routine-work', '自动处理日常工作'),
  routing: guide('team-lead', 'route-conversations', '分配对话'),
  sla: guide('team-lead', 'set-response-time-targets', '设置响应时限'),
  triggers: guide('team-lead', 'greet-visitors-with-a-trigger', '用触发器主动问候访客'),
  macros: guide('team-lead', 'add-a-macro', '添加快捷操作'),
  'sign-in': guide('team-lead', 'require-a-second-factor', '要求两步验证'),
  visitors: guide('retention', 'export-a-customers-data', '导出客户的数据'),
  retention: guide('retention', 'set-a-retention-period', '设置保留时长'),
  encryption: guide('end-to-end'),
  blocklist: guide('team-lead', 'block-words-and-ip-ranges', '屏蔽关键词和-ip-段'),
  audit: guide('team-lead', 'read-the-audit-log', '查看审计日志'),
  bots: guide('bots', 'create-a-bot', '创建机器人'),
  'bots/knowledge': guide('bots', 'add-an-entry', '添加条目'),
  'bots/sources': guide('bots', 'learn-from-your-website', '从网站学习'),
  'bots/review': guide('bots', 'review-unanswered-questions', '审核未能回答的问题'),
  'bots/actions': guide('bots', 'build-a-guided-flow', '创建引导流程'),
  'bots/llms': guide('bots', 'connect-an-llm', '接入大模型'),
  canned: guide('team-lead', 'add-a-canned-reply', '添加快捷回复'),
  labels: guide('team-lead', 'create-a-label', '创建标签'),
  attributes: guide('team-lead', 'create-an-attribute', '创建属性'),
  import: guide('import'),
  reports: guide('team-lead', 'view-reports', '查看报表'),
  experiments: guide('team-lead', 'run-an-experiment', '开展实验'),
  'api-keys': guide('team-lead', 'create-an-api-key', '创建-api-密钥'),
  webhooks: guide('team-lead', 'add-a-webhook', '添加-webhook'),
  plugins: guide('team-lead', 'install-a-plug-in', '安装插件'),
  identity: guide('team-lead', 'verify-signed-in-visitors', '验证已登录访客的身份'),
  api: { en: 'guides/integrate.md' },
} satisfies Record<string, HelpTarget>

/** The open section's place in the manual. */
export const HelpContext = createContext<HelpTarget | null>(null)
