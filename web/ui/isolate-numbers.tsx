import type { ComponentChild } from 'preact'

const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/
/** Groups of digits, as in `+1 202 555 0147` or `AB-10-2391`. */
const NUMBER = /((?:\b[a-z]{1,12}-?|\+)?(?:\(\d{1,6}\)|\d{1,20})(?:[ -](?:\(\d{1,6}\)|\d{1,20})){1,12}|\+\d{1,20})/i

export const hasRightToLeft = (text: string) => RIGHT_TO_LEFT.test(text)

/** Keeps numbers with several groups in order. Right-to-left text would show `10-2391` as `2391-10`. */
export const isolateNumbers = (text: string, render: (text: string) => ComponentChild = String): ComponentChild[] =>
  text.split(NUMBER).map((part, at) =>
    at % 2 === 1 ? (
      <bdi key={at} dir="ltr">
        {part}
      </bdi>
    ) : (
      render(part)
    ),
  )
