import type { Word } from '../words.ts'
import type { adminSignInEn } from './admin-sign-in-en.ts'

export const adminSignInZhCN: Readonly<Record<keyof typeof adminSignInEn, Word>> = {
  'teammate.has_factor': '两步验证',
  'teammate.has_sso': '单点登录',
  'teammate.reset_factors': '重置两步验证',
  'teammate.reset_factors_confirm': '确定重置{name}的两步验证吗？',
  'teammate.reset_factors_warning': '该成员的身份验证器、通行密钥和恢复码将被移除，其所有设备都会退出登录',

  'auth.only_owners': '仅所有者可以更改这些设置',
  'auth.require_hint': '从每位成员下次登录起生效，尚未开启的成员届时需设置身份验证器',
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
}
