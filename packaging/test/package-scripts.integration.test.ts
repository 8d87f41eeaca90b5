import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { DEBIAN_SCRIPTS, RPM_SCRIPTS } from '../src/package-scripts.ts'

const AGENT_FILES = ['etc/muster/join.conf', 'var/lib/muster/agent-key.json', 'run/muster/muster.issue']
const OTHER_FILES = [
  'etc/muster/coordinator.ini',
  'etc/muster/coordinator.env',
  'etc/muster/cloud-agent.conf',
  'etc/muster/clouds.yaml',
  'etc/muster/drain',
  'var/lib/muster-coordinator/muster.db',
  'var/lib/muster-cloud-agent/agent-key.json',
]

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-scripts-'))
})
afterEach(() => rmSync(root, { recursive: true, force: true }))

describe('removing the agent package', () => {
  test("a purge deletes the agent's files and keeps those of the coordinator, the cloud agent and the administrator", () => {
    create([...AGENT_FILES, ...OTHER_FILES])
    runScript(DEBIAN_SCRIPTS['postrm'], 'purge')
    expect(existing([...AGENT_FILES, ...OTHER_FILES])).toEqual(OTHER_FILES)
  })

  test('a purge deletes /etc/muster once it is empty, and can be repeated', () => {
    create(AGENT_FILES)
    runScript(DEBIAN_SCRIPTS['postrm'], 'purge')
    runScript(DEBIAN_SCRIPTS['postrm'], 'purge')
    expect(existing(['etc/muster', 'var/lib/muster', 'run/muster'])).toEqual([])
  })

  test.each([
    ['Debian', DEBIAN_SCRIPTS['postrm'], 'remove'],
    ['RPM', RPM_SCRIPTS['postun'], '0'],
  ])('a plain %s removal keeps all settings and state', (_, script, action) => {
    create([...AGENT_FILES, ...OTHER_FILES])
    runScript(script, action)
    expect(existing([...AGENT_FILES, ...OTHER_FILES])).toEqual([...AGENT_FILES, ...OTHER_FILES])
  })
})

/** Runs a maintainer script with its absolute paths redirected into the temporary root. */
function runScript(script: string | undefined, action: string): void {
  if (script === undefined) throw new Error('no such script')
  const redirected = script.replaceAll(/(?<=[\s"])\/(?=(etc|var|run|bin|usr)\/)/g, `${root}/`)
  execFileSync('sh', ['-ec', redirected, 'script', action])
}

function create(paths: readonly string[]): void {
  for (const path of paths) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), '')
  }
}

function existing(paths: readonly string[]): readonly string[] {
  return paths.filter((path) => existsSync(join(root, path)))
}
