import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'

const FOLDER = '/run/netns'
/** Name pattern of test namespaces: the creator's process ID, then the lab, then the host. */
const NAME = /^muster-(\d+)-\d+-/

/**
 * Runs iproute2 commands in one process.
 *
 * @param namespace - where to run them; the host namespace if omitted
 * @throws if one fails; the message includes its output
 */
export function ip(commands: readonly string[], namespace?: string): void {
  const where = namespace === undefined ? [] : ['-n', namespace]
  const { status, stderr } = spawnSync('ip', [...where, '-batch', '-'], {
    input: commands.join('\n'),
    encoding: 'utf8',
  })
  if (status !== 0) throw new Error(`ip ended with ${status}: ${stderr}\n${commands.join('\n')}`)
}

/** Runs a shell command in a namespace. @returns what it printed @throws when it fails */
export function inNamespace(namespace: string, script: string, input = ''): string {
  const argv = ['netns', 'exec', namespace, 'sh', '-ec', script]
  const { status, stderr, stdout } = spawnSync('ip', argv, { input, encoding: 'utf8' })
  if (status !== 0) throw new Error(`${script} ended with ${status} in ${namespace}: ${stderr}`)
  return stdout
}

/** Removes the namespaces of tests whose process is gone: one that was killed could not tidy up. */
export function sweepNamespaces(): void {
  const left = namespaces().filter((name) => {
    const pid = Number(NAME.exec(name)?.[1])
    return Number.isInteger(pid) && !isRunning(pid)
  })
  // wireguard-go outlives its agent, and exits when its interface is deleted.
  for (const name of left) spawnSync('ip', ['-n', name, 'link', 'delete', 'muster0'])
  // Failures are ignored, because another test run may be removing the same namespaces.
  if (left.length > 0)
    spawnSync('ip', ['-force', '-batch', '-'], { input: left.map((name) => `netns del ${name}`).join('\n') })
}

function namespaces(): readonly string[] {
  try {
    return readdirSync(FOLDER)
  } catch {
    return []
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}
