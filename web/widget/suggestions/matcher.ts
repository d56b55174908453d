// Runs the node's matcher in the browser. extensions/matcher/src/browser.rs defines the module's interface.
import moduleUrl from './matcher.wasm?url'

/** These limits bound the training time. */
const ENTRIES_MAX = 200
const QUESTIONS_PER_ENTRY_MAX = 10
/** Training pauses after this time, so that the page stays responsive. */
const SLICE_MS = 12

type Entry = { questions: string[] }
type Suggestion = { question: string; score: number }
type Exports = {
  memory: WebAssembly.Memory
  start(): number
  step(training: number): number
  finish(training: number): number
  suggest(suggester: number): void
}

/** Resolves to a function that returns up to three questions for a text. Rejects if the module cannot be loaded. */
export async function loadMatcher(entries: Entry[]): Promise<(text: string) => string[]> {
  const suggest = await train(await (await fetch(moduleUrl)).arrayBuffer(), entries)
  return text => [...new Set(suggest(text).map(found => found.question))]
}

export async function train(module: BufferSource, entries: Entry[]): Promise<(text: string) => Suggestion[]> {
  const questions = entries.slice(0, ENTRIES_MAX).map(entry => entry.questions.slice(0, QUESTIONS_PER_ENTRY_MAX))
  const decoder = new TextDecoder()
  let current = characters(questions.map(all => all.map(one => one.replace(/[\t\n]/g, ' ')).join('\t')).join('\n'))
  let found: Suggestion[] = []
  const host = {
    next_char: () => current.next().value?.codePointAt(0) ?? -1,
    fold_text(pointer: number, length: number) {
      const text = decoder.decode(new Uint8Array(wasm.memory.buffer, pointer, length))
      // The node lowercases each character separately, so it has no special case for a final sigma.
      current = characters(text.normalize('NFKC').replaceAll('Σ', 'σ').toLowerCase())
    },
    is_invisible_char: (code: number) => /\p{Cf}/u.test(String.fromCodePoint(code)),
    is_word_char: (code: number) => /[\p{Alphabetic}\p{N}\p{M}]/u.test(String.fromCodePoint(code)),
    add_suggestion(entry: number, index: number, score: number) {
      const question = questions[entry]?.[index]
      if (question) found.push({ question, score })
    },
  }
  const wasm = (await WebAssembly.instantiate(module, { host })).instance.exports as Exports

  const training = wasm.start()
  let pauseAt = 0
  while (wasm.step(training)) {
    if (performance.now() < pauseAt) continue
    await new Promise(resolve => setTimeout(resolve))
    pauseAt = performance.now() + SLICE_MS
  }
  const suggester = wasm.finish(training)

  return text => {
    current = characters(text)
    found = []
    wasm.suggest(suggester)
    return found
  }
}

/** Replaces unpaired surrogates, which the module would read as the end of the text. */
function characters(text: string): Iterator<string, undefined> {
  return text.replace(/\p{Cs}/gu, ' ')[Symbol.iterator]()
}
