// The texts for correcting an address. They load with the conversation screen, to keep the first download small.
import type { WIDGET_LANGUAGES } from '../../ui/languages.ts'
import type { Translator } from '../../ui/words.ts'

type Language = (typeof WIDGET_LANGUAGES)[number]

const WORDS: Readonly<Record<Language, { button: string; action: string }>> = {
  en: { button: 'Change', action: 'Change email address' },
  ar: { button: 'تغيير', action: 'تغيير البريد الإلكتروني' },
  de: { button: 'Ändern', action: 'E-Mail-Adresse ändern' },
  es: { button: 'Cambiar', action: 'Cambiar el correo' },
  fr: { button: 'Modifier', action: 'Modifier l’adresse e-mail' },
  ja: { button: '変更', action: 'メールアドレスを変更' },
  ko: { button: '변경', action: '이메일 주소 변경' },
  pt: { button: 'Alterar', action: 'Alterar e-mail' },
  ru: { button: 'Изменить', action: 'Изменить адрес почты' },
  'zh-CN': { button: '修改', action: '修改邮箱地址' },
  'zh-TW': { button: '修改', action: '修改電子郵件地址' },
}

export const changeWords = ({ language }: Translator) => WORDS[language as Language] ?? WORDS.en
