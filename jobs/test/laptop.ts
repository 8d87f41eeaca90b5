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
import { type Accepted, type Approvals, acceptResults } from '../src/results/accept-results.ts'

type MergeOptions = Partial<Approvals & { readonly reply: string; readonly deleted: readonly string[] }>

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
    explainWait: async () => undefined,
  })
  return {
    root,
    deps,
    input,
    printed: () => String(screen.read(screen.readableLength) ?? ''),
    read: (name: string) => readFileSync(join(root, name), 'utf8'),
    write(files: Readonly<Record<string, string>>, mode = 0o644): void {
      for (const [name, text] of Object.entries(files)) {
        mkdirSync(dirname(join(root, name)), { recursive: true })
        writeFileSync(join(root, name), text, { mode })
      }
    },
    upload: async (allowed: readonly string[] = []) =>
      listProjectFiles(folder, await openCredentialFinder(deps), {}, (_, credentials) =>
        credentials.filter((path) => !allowed.includes(join(folder, path))),
      ),
    /** Applies `job/` and the job's deletions to the project. The user answers only if `reply` is given. */
    async merge({ stamps, versions }: ProjectFiles, { reply, deleted = [], ...approvals }: MergeOptions = {}) {
      const [download, backup, trash] = [join(root, 'job'), join(root, 'replaced'), join(root, 'deleted')]
      mkdirSync(download, { recursive: true })
      if (reply !== undefined) input.write(`${reply}\n`)
      const terminal = { ...deps.terminal, isInteractive: reply !== undefined }
      const [accepted] = await acceptResults(
        { ...deps, terminal },
        [{ download, folder, stamps, versions, readOnly: [], backup, trash, deleted, job: '7' }],
        { accept: [], yes: false, listedAt: 0, ...approvals },
      )
      rmSync(download, { recursive: true })
      return accepted as Accepted
    },
  }
}
