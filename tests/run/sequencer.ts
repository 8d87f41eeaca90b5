import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { startRank } from './system-tests.ts'

/** Starts the longest system tests first, so that the short ones fill both lanes until the end. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => startRank(relative(this.ctx.config.root, moduleId))
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other))
  }
}
