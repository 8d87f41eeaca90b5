import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const SHIPPED = join(import.meta.dirname, '../../../image-hooks/files/muster-agent.sh')
/** Each of these is `sh` on some distribution. */
const SHELLS = ['dash', 'busybox sh', 'bash --posix']
const AS_SERVICE = { NOTIFY_SOCKET: '/run/systemd/notify' }

let folder: string
let versions: string
let launcher: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-launcher-'))
  versions = join(folder, 'versions')
  launcher = join(folder, 'launcher')
  mkdirSync(versions)
  // The shipped script, with only the paths and the trial watcher's timeout changed.
  const text = readFileSync(SHIPPED, 'utf8')
    .replace('/var/lib/muster/versions', versions)
    .replace('/usr/lib/muster/muster-agent', join(folder, 'baked'))
    .replace('limit=900', 'limit=1')
    .replace('/etc/muster/launch', join(folder, 'launch'))
    .replace('240 *', '1 *')
    .replace('grace=100', 'grace=0')
    .replace('step=2', 'step=1')
  writeFileSync(launcher, text)
  program(join(folder, 'baked'), 'baked')
})

afterEach(() => rmSync(folder, { recursive: true, force: true }))

function program(path: string, name: string, lines = ''): void {
  writeFileSync(path, `#!/bin/sh\n${lines}\necho "${name} $MUSTER_RUNS: $*"\n`)
  chmodSync(path, 0o755)
}

function install(name: string, lines = ''): void {
  mkdirSync(join(versions, name))
  program(join(versions, name, 'muster-agent'), 'version', lines)
}

const point = (file: string, text: string) => writeFileSync(join(versions, file), text)
const files = () => readdirSync(versions).sort()

/** The launcher processes that are running. */
function watchers(): readonly string[] {
  return readdirSync('/proc').filter((name) => {
    try {
      return /^\d+$/.test(name) && readFileSync(`/proc/${name}/cmdline`, 'utf8').includes(launcher)
    } catch {
      // The process has exited in the meantime.
      return false
    }
  })
}

describe.each(SHELLS)('under %s', { tags: ['busybox'] }, (shell) => {
  const [sh = '', ...options] = shell.split(' ')

  function launch(args: readonly string[], env: Readonly<Record<string, string>> = {}): string {
    const path = '/usr/bin:/bin'
    const { stdout } = spawnSync(sh, [...options, launcher, ...args], { encoding: 'utf8', env: { PATH: path, ...env } })
    return stdout.trim()
  }
  const runService = () => launch(['run', '--issue', 'a b'], AS_SERVICE)

  test('starts the version built into the image if there is no other', () => {
    expect(launch(['status', '--json'])).toBe('baked baked: status --json')
    rmSync(versions, { recursive: true })
    expect(runService()).toBe('baked baked: run --issue a b')
  })

  test('starts the confirmed version, and passes all arguments through unchanged', () => {
    install('1.2.0+0123abc-00112233aabb')
    point('current', '1.2.0+0123abc-00112233aabb\n')
    expect(launch(['plan', '*', ''])).toBe('version 1.2.0+0123abc-00112233aabb: plan *')
  })

  test('starts a version on trial three times, counts each start, and then falls back', () => {
    install('old')
    install('new')
    point('current', 'old\n')
    point('trial.3', 'new\n')
    for (const left of ['trial.2', 'trial.1', 'trial.0']) {
      expect(runService()).toBe('version new: run --issue a b')
      expect(files()).toEqual(['current', 'new', 'old', left])
    }
    expect(runService()).toBe('version old: run --issue a b')
    expect(files()).toContain('trial.0')
  })

  test('does not use the trial version for user commands, and does not count them as starts', () => {
    install('new')
    point('trial.3', 'new\n')
    expect(launch(['status'], AS_SERVICE)).toBe('baked baked: status')
    expect(launch(['run'])).toBe('baked baked: run')
    expect(files()).toContain('trial.3')
  })

  test('kills a version on trial that is never confirmed', () => {
    install('new', 'while :; do sleep 0.2; done')
    point('trial.3', 'new\n')
    expect(runService()).toBe('')
    expect(files()).toContain('trial.2')
  })

  test('gives a version that hangs only one start on a machine of a cloud agent', () => {
    writeFileSync(join(folder, 'launch'), '')
    install('new', 'while :; do sleep 0.2; done')
    point('trial.3', 'new\n')
    expect(runService()).toBe('')
    expect(runService()).toBe('baked baked: run --issue a b')
  })

  test('leaves a version alone that was confirmed meanwhile', () => {
    install('new', `mv ${versions}/trial.2 ${versions}/current; sleep 2`)
    point('trial.3', 'new\n')
    expect(runService()).toBe('version new: run --issue a b')
  })

  test('stops watching when there is nothing left to watch', async () => {
    writeFileSync(launcher, readFileSync(launcher, 'utf8').replace('limit=1', 'limit=900'))
    install('new')
    point('trial.3', 'new\n')
    expect(runService()).toBe('version new: run --issue a b')
    await expect.poll(watchers, { timeout: 60_000 }).toEqual([])
  })

  test.each([
    ['an empty file', ''],
    ['a cut name', 'ne'],
    ['a version that is gone', 'gone\n'],
    ['a path', '../versions/new\n'],
    ['a hidden name', '.new\n'],
    ['words', 'new && false\n'],
    ['bytes', '\u0000\u00ff\n'],
    ['a long text', `${'x'.repeat(100_000)}\n`],
  ])('falls back to an older version for %s instead of a name', (_, text) => {
    install('new')
    install('old')
    point('previous', 'old\n')
    point('current', text)
    expect(runService()).toBe('version old: run --issue a b')
    point('trial.3', text)
    expect(runService()).toBe('version old: run --issue a b')
    rmSync(join(versions, 'previous'))
    expect(runService()).toBe('baked baked: run --issue a b')
  })

  test('always starts some version, whatever is in its state directory', () => {
    install('new')
    const damages: readonly (() => void)[] = [
      () => writeFileSync(join(versions, 'new', 'muster-agent'), ''),
      () => rmSync(join(versions, 'new', 'muster-agent')),
      () => mkdirSync(join(versions, 'new', 'muster-agent')),
      () => rmSync(join(versions, 'new'), { recursive: true }),
      () => symlinkSync('new', join(versions, 'new')),
    ]
    for (const damage of damages) {
      damage()
      for (const file of ['current', 'trial.3']) point(file, 'new\n')
      expect(runService()).toBe('baked baked: run --issue a b')
    }
    for (const file of ['current', 'trial.3', 'trial.2', 'trial.1']) rmSync(join(versions, file), { force: true })
    symlinkSync('current', join(versions, 'current'))
    mkdirSync(join(versions, 'trial.3'))
    mkdirSync(join(versions, 'previous'))
    expect(runService()).toBe('baked baked: run --issue a b')
    rmSync(versions, { recursive: true })
    writeFileSync(versions, 'a file')
    expect(runService()).toBe('baked baked: run --issue a b')
  })

  test('does not try a version if it cannot count the start', () => {
    install('new')
    point('trial.3', 'new\n')
    const path = join(folder, 'bin')
    mkdirSync(path)
    program(join(path, 'mv'), 'mv', 'exit 1')
    expect(launch(['run'], { ...AS_SERVICE, PATH: `${path}:/usr/bin:/bin` })).toBe('baked baked: run')
    expect(existsSync(join(versions, 'trial.3'))).toBe(true)
  })
})

test('counts starts on a full disk', { tags: ['namespaces'] }, () => {
  install('new')
  const script = `
    mount -t tmpfs -o size=64k,mode=700 none ${versions} &&
    mkdir ${versions}/new && printf '#!/bin/sh\\necho version $MUSTER_RUNS\\n' >${versions}/new/muster-agent &&
    chmod 700 ${versions}/new/muster-agent && echo new >${versions}/trial.3
    cat /dev/zero >${versions}/full 2>/dev/null
    echo x >${versions}/more 2>/dev/null && [ -s ${versions}/more ] && echo there is room
    for start in 1 2 3 4; do dash ${launcher} run; done`
  const { stdout, stderr } = spawnSync('unshare', ['--mount', 'sh', '-c', script], {
    encoding: 'utf8',
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', ...AS_SERVICE },
  })
  expect(stdout + stderr).toBe('version new\nversion new\nversion new\nbaked baked: run\n')
})
