// Lists the failures after everything else, so that the end of a long log names all of them.
import type { Reporter } from 'vitest/node'

export const failureList: Reporter = {
  onTestRunEnd(modules) {
    for (const module of modules) {
      const report = (name: string, errors: readonly { message: string }[] = []) => {
        if (errors[0]) console.error(`FAILED ${module.relativeModuleId} > ${name}: ${errors[0].message.split('\n')[0]}`)
      }
      report('setup or teardown', module.errors())
      for (const suite of module.children.allSuites()) report(suite.fullName, suite.errors())
      for (const test of module.children.allTests('failed')) report(test.fullName, test.result().errors)
    }
  },
}
