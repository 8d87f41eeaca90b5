import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readLibrary } from '../library.ts'
import { runMuster, startProgram } from '../program.ts'
import { copyTree, type TreeCopy } from '../trees/debian-tree.ts'
import { WITH_SERVICES } from '../trees/recipe.ts'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ/W0Px191R2Em7g9Axe3SZ5FOIuoLLuKT+fdOXp0mNQ'

/** Starts squid from the tree in its own network, with private and public addresses, and then runs a script. */
const WITH_SQUID = `ip link set lo up
for address in 10.9.0.1 10.9.0.2 198.51.100.7; do ip address add $address/32 dev lo; done
unshare --mount sh -ec 'mount --rbind /dev "$1/dev"; mount -t tmpfs tmpfs "$1/dev/shm"
  chroot "$1" install -d -o proxy /var/log/squid; chroot "$1" squid -z -N; exec chroot "$1" squid -N' sh "$1" >&2 &
"$2" "$3"`
const PROXY_CLIENT = join(import.meta.dirname, 'proxy-client.ts')

describe("ready contexts with Debian's own programs", { tags: ['trees'] }, () => {
  let tree: TreeCopy
  /** Each context replaces the previous one. */
  const apply = async (name: string, values: Readonly<Record<string, string>> = {}) => {
    const parameters = join(tree.root, 'tmp/parameters')
    const lines = Object.entries(values).map(([key, value]) => `${key} = ${value}\n`)
    writeFileSync(parameters, lines.join(''))
    const args = ['apply', '-', '--root', tree.root, '--json', '--parameters', parameters]
    const { code, stdout, stderr } = await runMuster('muster-agent', args, { stdin: readLibrary(name) })
    expect(code, stderr).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({ summary: { notDone: 0 } })
  }
  const inTree = (...argv: readonly string[]) => {
    const { status, stdout, stderr } = spawnSync('chroot', [tree.root, ...argv], { encoding: 'utf8' })
    return { status, output: stdout + stderr }
  }
  beforeAll(async () => {
    tree = await copyTree(WITH_SERVICES)
    writeFileSync(join(tree.root, 'etc/hosts'), `127.0.0.1 localhost ${hostname()}\n`)
  })
  afterAll(() => tree?.remove())

  test('squid accepts the cache configuration', async () => {
    await apply('squid-cache', { size: '200' })
    const { status, output } = inTree('squid', '-k', 'parse')
    expect(status, output).toBe(0)
    expect(output).toContain('cache_dir ufs /var/spool/squid 200 16 256')
    expect(output).not.toMatch(/WARNING|ERROR|FATAL/)
  })

  test('squid lets only its clients fetch, and only from the web ports of its backends, and merges simultaneous requests', async () => {
    await apply('squid-cache', { servers: '10.9.0.1', size: '100' })
    const apart = ['--net', '--pid', '--fork', '--kill-child', 'sh', '-ec', WITH_SQUID, 'sh', tree.root]
    const { code, stdout, stderr } = await startProgram('unshare', [...apart, process.execPath, PROXY_CLIENT]).ended
    expect(code, stderr).toBe(0)
    expect(JSON.parse(stdout)).toEqual({
      allowed: 200,
      stranger: 403,
      port: 403,
      tunnel: 403,
      post: 403,
      host: 403,
      downloads: 1,
    })
  })

  test('sshd admits team members by key only, and sudo makes the first one an administrator', async () => {
    await apply('team-server', { members: 'ada:team:,emmy:team:', keys: `ada:${KEY},emmy:${KEY}` })
    expect(inTree('sh', '-c', 'mkdir -p /run/sshd && sshd -T').output).toMatch(/^passwordauthentication no$/m)
    expect(inTree('ssh-keygen', '-l', '-f', '/home/emmy/.ssh/authorized_keys')).toMatchObject({ status: 0 })
    expect(inTree('visudo', '--check').status).toBe(0)
    expect(inTree('sudo', '-l', '-U', 'ada').output).toContain('(ALL : ALL) ALL')
    expect(inTree('sudo', '-l', '-U', 'emmy').output).toContain('not allowed')
  })
})
