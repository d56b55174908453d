import { guide } from '../ui/manual.ts'

/** The console's place in the manual. */
export const consoleHelp = guide('agent')
