import type { Word } from '../words.ts'
import type { adminSignInEn } from './admin-sign-in-en.ts'

export const adminSignInZhCN: Readonly<Record<keyof typeof adminSignInEn, Word>> = {
  'teammate.revoke_keys': '{warning}。{name}创建的 API 密钥将永久失效：{keys}',
  'teammate.role_confirm': '确定更改{name}的角色吗？',
  'teammate.role_warning': '只有管理员和所有者可以持有 API 密钥',
  'teammate.has_factor': '两步验证',
  'teammate.has_sso': '单点登录',
  'teammate.reset_factors': '重置两步验证',
  'teammate.reset_factors_confirm': '确定重置{name}的两步验证吗？',
  'teammate.reset_factors_warning':
    '该成员的身份验证器、通行密钥和恢复码将被移除，其所有设备都会退出登录，尚未使用的密码链接也会失效',
  'teammate.self_saved': '自填邮箱',
  'teammate.reset_sign_in': '重置登录方式',
  'teammate.reset_sign_in_confirm': '确定重置{name}的登录方式吗？',
  'teammate.reset_sign_in_warning':
    '该成员的密码、两步验证、单点登录关联和自填邮箱将被移除。其所有设备都会退出登录，之后需要新的密码链接',

  'auth.only_owners': '仅所有者可以更改这些设置',
  'auth.require_hint': '尚未开启的成员（包括你）需要重新登录并设置身份验证器',
  'auth.sso_hint': '允许成员通过 OpenID Connect 身份提供商登录',
  'auth.public_url': 'Everdesk 网址',
  'auth.public_url_hint': '成员访问 Everdesk 的网址，不含 /console/',
  'auth.redirect': '重定向 URI',
  'auth.redirect_hint': '请在身份提供商处用此 URI 注册一个 Web 应用',
  'auth.label': '身份提供商名称',
  'auth.label_hint': '显示在登录按钮上',
  'auth.issuer': 'Issuer URL',
  'auth.client_id': '客户端 ID',
  'auth.secret': '客户端密钥',
  'auth.secret_saved': '留空则保留已保存的密钥',
  'auth.secret_missing': '备份不包含客户端密钥。所有者重新填写后，单点登录才能使用',
  'auth.create_agents_for': '为此邮箱域名自动创建客服',
  'auth.create_agents_hint': '选填。身份提供商中使用此域名邮箱的用户，首次登录时将自动成为客服',
  'auth.required': '要求单点登录',
  'auth.required_hint': '开启后仅所有者可以使用密码。尚未关联账号的成员需要通过新的密码链接完成关联',
  'auth.trust_provider': '信任身份提供商的两步验证',
  'auth.trust_provider_hint': '如果身份提供商报告已完成两步验证，成员无需在此另行设置',
}
