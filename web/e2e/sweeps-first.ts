// Starts the files that open every preview screen first. They take the longest, so a run would otherwise end with one
// busy worker.
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const isSweep = ({ moduleId }: TestSpecification) => moduleId.endsWith('/screens.e2e.ts')

export class SweepsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    return [...sorted.filter(isSweep), ...sorted.filter(file => !isSweep(file))]
  }
}
