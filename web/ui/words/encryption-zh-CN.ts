import type { Word } from '../words.ts'
import type { encryptionEn } from './encryption-en.ts'

export const encryptionZhCN: Readonly<Record<keyof typeof encryptionEn, Word>> = {
  'device.unregistered': '此浏览器需经所有者批准，才能查看加密会话。',
  'device.request': '申请访问',
  'device.waiting': '等待批准。请当面或通过电话把此指纹告诉所有者，不要通过 Everdesk 发送。',
  'device.changed': '站点指纹已变更。请先向所有者确认密钥确已重置，再重新申请访问。',
  'device.unsupported': '此浏览器无法查看加密会话。工作台需要 HTTPS，且不支持国密密钥。',
  'device.too_many': '设备数量已达上限，请让所有者移除一台。',
  'device.locked': '此会话已加密。所有者批准此浏览器后，你才能查看和回复。',
  'device.visitor_changed':
    '访客的加密密钥已变更，可能是访客换了设备，也可能是其他人。接受新密钥后才能回复，请注意核实对方身份。',
  'device.accept': '接受新密钥',
  'device.invitation': '你的消息将作为邀请发送，邀请不会加密。',
  'device.no_visitor_key': '此会话已加密。访客发来下一条消息后，你才能回复。',
}
