import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { AccountSearch } from '@muster/clouds/cloud/accounts.ts'
import { onTestFinished } from 'vitest'

/**
 * Creates a home folder with these files, readable by everybody as downloads are. The working directory is `work` in
 * it. `$HOME_FOLDER` in files and variables stands for its path.
 */
export function laptopWith(
  files: Readonly<Record<string, string>>,
  variables: Readonly<Record<string, string>> = {},
): AccountSearch {
  const home = mkdtempSync(join(tmpdir(), 'muster-laptop-'))
  onTestFinished(() => rmSync(home, { recursive: true }))
  const folder = join(home, 'work')
  mkdirSync(folder)
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), text.replaceAll('$HOME_FOLDER', home), { mode: 0o644 })
  }
  const entries = Object.entries(variables).map(([name, value]) => [name, value.replaceAll('$HOME_FOLDER', home)])
  return { home, folder, environment: { HOME: home, ...Object.fromEntries(entries) } }
}
