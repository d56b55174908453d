/** A template's text with the values that are entered so far. The other variables stay visible. */
export function fillTemplate(text: string, values: Readonly<Record<string, string>>): string {
  const entered = new Map(Object.entries(values))
  return text.replace(/\{\{(.+?)\}\}/g, (variable, name: string) => entered.get(name)?.trim() || variable)
}
