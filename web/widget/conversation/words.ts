// Texts that load with the conversation screen, to keep the first download small.
import type { WIDGET_LANGUAGES } from '../../ui/languages.ts'
import type { Translator } from '../../ui/words.ts'

type Language = (typeof WIDGET_LANGUAGES)[number]
type Words = Record<'change' | 'changeEmail' | 'addEmail' | 'confirmsFirst' | 'endQuestion', string>

const WORDS: Readonly<Record<Language, Words>> = {
  en: {
    change: 'Change',
    changeEmail: 'Change email address',
    addEmail: 'Add email address',
    confirmsFirst: 'Our first email will ask you to confirm this address.',
    endQuestion: 'End this conversation?',
  },
  ar: {
    change: 'تغيير',
    changeEmail: 'تغيير البريد الإلكتروني',
    addEmail: 'إضافة بريد إلكتروني',
    confirmsFirst: 'سنطلب منك تأكيد هذا العنوان في أول رسالة.',
    endQuestion: 'هل تريد إنهاء هذه المحادثة؟',
  },
  de: {
    change: 'Ändern',
    changeEmail: 'E-Mail-Adresse ändern',
    addEmail: 'E-Mail-Adresse hinzufügen',
    confirmsFirst: 'In der ersten E-Mail bitten wir Sie, diese Adresse zu bestätigen.',
    endQuestion: 'Dieses Gespräch beenden?',
  },
  es: {
    change: 'Cambiar',
    changeEmail: 'Cambiar el correo',
    addEmail: 'Añadir un correo',
    confirmsFirst: 'En el primer correo te pediremos que confirmes esta dirección.',
    endQuestion: '¿Finalizar esta conversación?',
  },
  fr: {
    change: 'Modifier',
    changeEmail: 'Modifier l’adresse e-mail',
    addEmail: 'Ajouter une adresse e-mail',
    confirmsFirst: 'Notre premier e-mail vous demandera de confirmer cette adresse.',
    endQuestion: 'Terminer cette conversation ?',
  },
  ja: {
    change: '変更',
    changeEmail: 'メールアドレスを変更',
    addEmail: 'メールアドレスを追加',
    confirmsFirst: '最初のメールで、このアドレスの確認をお願いします。',
    endQuestion: 'この会話を終了しますか？',
  },
  ko: {
    change: '변경',
    changeEmail: '이메일 주소 변경',
    addEmail: '이메일 주소 추가',
    confirmsFirst: '첫 이메일에서 이 주소의 확인을 요청드립니다.',
    endQuestion: '이 대화를 종료할까요?',
  },
  pt: {
    change: 'Alterar',
    changeEmail: 'Alterar e-mail',
    addEmail: 'Adicionar e-mail',
    confirmsFirst: 'No primeiro e-mail, pediremos que você confirme este endereço.',
    endQuestion: 'Encerrar esta conversa?',
  },
  ru: {
    change: 'Изменить',
    changeEmail: 'Изменить адрес почты',
    addEmail: 'Указать адрес почты',
    confirmsFirst: 'В первом письме мы попросим подтвердить этот адрес.',
    endQuestion: 'Завершить этот разговор?',
  },
  'zh-CN': {
    change: '修改',
    changeEmail: '修改邮箱地址',
    addEmail: '留下邮箱地址',
    confirmsFirst: '第一封邮件会请您先确认此邮箱。',
    endQuestion: '要结束此对话吗？',
  },
  'zh-TW': {
    change: '修改',
    changeEmail: '修改電子郵件地址',
    addEmail: '留下電子郵件地址',
    confirmsFirst: '第一封郵件會請您先確認此地址。',
    endQuestion: '要結束此對話嗎？',
  },
}

export const conversationWords = ({ language }: Translator) => WORDS[language as Language] ?? WORDS.en
