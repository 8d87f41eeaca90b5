import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { createTerminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { onTestFinished } from 'vitest'
import type { JobsDeps } from '../src/deps.ts'
import { openCredentialFinder } from '../src/laptop/credential-files.ts'
import { listProjectFiles, type ProjectFiles } from '../src/laptop/project-files.ts'
import { acceptResults } from '../src/results/accept-results.ts'

/** A home with a project in `local/`, a job's downloaded results in `job/`, and a CLI that runs with --quiet. */
export function createLaptop<Deps extends JobsDeps = JobsDeps>(
  variables: NodeJS.ProcessEnv = {},
  extend: (deps: JobsDeps) => Deps = (deps) => deps as Deps,
) {
  const root = mkdtempSync(join(tmpdir(), 'muster-jobs-'))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  const folder = join(root, 'local')
  mkdirSync(folder)
  const screen = Object.assign(new PassThrough(), { isTTY: true })
  const input = Object.assign(new PassThrough(), { isTTY: true })
  const deps = extend({
    environment: readEnvironment(variables, { home: root, hostname: 'laptop', workingFolder: folder }),
    terminal: createTerminal({ input, output: screen, errors: screen }, { isQuiet: true, isJson: false }),
    clock: systemClock,
    random: systemRandom,
    signal: new AbortController().signal,
    version: '0.0.0',
    listCredentialFiles: async () => [],
    listDefinitionFiles: async () => [],
    explainWait: async () => [],
  })
  return {
    root,
    deps,
    input,
    printed: () => String(screen.read() ?? ''),
    read: (name: string) => readFileSync(join(root, name), 'utf8'),
    write(files: Readonly<Record<string, string>>, mode = 0o644): void {
      for (const [name, text] of Object.entries(files)) {
        mkdirSync(dirname(join(root, name)), { recursive: true })
        writeFileSync(join(root, name), text, { mode })
      }
    },
    upload: async (allowed: readonly string[] = []) =>
      listProjectFiles(folder, await openCredentialFinder(deps), allowed),
    merge: ({ stamps }: ProjectFiles, isAttended = false) =>
      acceptResults(
        deps,
        { download: join(root, 'job'), folder, stamps, produced: new Set(), backup: join(root, 'replaced'), job: '7' },
        isAttended,
      ),
  }
}
