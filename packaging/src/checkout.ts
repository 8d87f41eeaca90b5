import { join } from 'node:path'
import { BuildError } from './build-error.ts'
import type { BuildInput } from './build-program.ts'
import { runTool } from './run-tool.ts'

const root = join(import.meta.dirname, '../..')

/** The folder, commit and timestamp of these sources. @param sourceDateEpoch - overrides the commit's time */
export function readCheckout(sourceDateEpoch?: string): Pick<BuildInput, 'root' | 'commit' | 'epoch'> {
  const epoch = Number(sourceDateEpoch ?? git('log', '-1', '--format=%ct') ?? 0)
  return { root, commit: git('rev-parse', '--short=12', 'HEAD'), epoch }
}

/** Output of a git command in this checkout; undefined outside of one. */
function git(...args: readonly string[]): string | undefined {
  try {
    return runTool('git', args, { cwd: root }).trim()
  } catch (error) {
    if (error instanceof BuildError) return undefined
    throw error
  }
}
