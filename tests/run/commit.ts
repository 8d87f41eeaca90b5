import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'

/**
 * Identifies the code in a checkout: `COMMIT`, or `COMMIT-dirty-DIGEST` with a digest of the changed and new files.
 *
 * @returns undefined if Git is missing, or cannot read the folder
 */
export function readCommit(folder: string): string | undefined {
  const git = (args: readonly string[], input = '') =>
    execFileSync('git', args, { cwd: folder, input, encoding: 'utf8', stdio: 'pipe', maxBuffer: Infinity })
  try {
    const commit = git(['rev-parse', 'HEAD']).slice(0, 12)
    const untracked = git(['ls-files', '--others', '--exclude-standard'])
    const changes = git(['diff', '--binary', '--no-ext-diff', 'HEAD']) + untracked
    if (changes === '') return commit
    const contents = git(['hash-object', '--stdin-paths'], untracked)
    return `${commit}-dirty-${createHash('sha256').update(changes).update(contents).digest('hex').slice(0, 8)}`
  } catch {
    return undefined
  }
}

/** Returns the commit that a run started on, or undefined if the code has changed since. */
export function confirmCommit(folder: string, atStart: string | undefined): string | undefined {
  return atStart !== undefined && readCommit(folder) === atStart ? atStart : undefined
}
