import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readLibrary } from '../library.ts'
import { runMuster, startProgram } from '../program.ts'
import { layContainerImage } from '../trees/container-image.ts'
import { copyTree, type TreeCopy } from '../trees/debian-tree.ts'
import { WITH_APPTAINER } from '../trees/recipe.ts'

const PERSON = 'physicist'
const IMAGE = '/srv/image'
/**
 * Runs a command in the tree as on a real machine. The kernel does not allow unprivileged containers inside a `chroot`.
 */
const AS_ON_A_MACHINE = `mount --bind "$1" "$1"
cd "$1"
mount --rbind /dev dev
mount -t proc proc proc
mount -t tmpfs tmpfs tmp
pivot_root . mnt
umount --lazy /mnt
cd /
user="$2"
shift 2
exec setpriv --reuid "$user" --regid "$user" --init-groups env HOME="/home/$user" "$@"`

describe('Apptainer, as contexts configure it', { tags: ['trees', 'conda'] }, () => {
  let tree: TreeCopy
  /** Each context replaces the previous one. */
  const apply = async (stdin: string) => {
    const { code, stdout, stderr } = await runMuster('muster-agent', ['apply', '-', '--root', tree.root, '--json'], {
      stdin,
    })
    expect(code, stderr).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({ summary: { notDone: 0 } })
  }
  /** @returns what a shell in a container prints */
  const inContainer = async (script: string, ...options: readonly string[]) => {
    const apart = ['--mount', '--pid', '--fork', '--kill-child', 'sh', '-ec', AS_ON_A_MACHINE, 'sh']
    const command = ['apptainer', '--quiet', 'exec', ...options, IMAGE, '/bin/sh', '-c', script]
    const { code, stdout, stderr } = await startProgram('unshare', [...apart, tree.root, PERSON, ...command]).ended
    expect(code, stderr).toBe(0)
    return stdout
  }
  beforeAll(async () => {
    tree = await copyTree(WITH_APPTAINER)
    const inTree = (path: string) => join(tree.root, path)
    for (const path of ['cvmfs/sft.cern.ch', 'data']) mkdirSync(inTree(path), { recursive: true })
    for (const path of ['data/events', 'etc/resolv.conf']) writeFileSync(inTree(path), '')
    layContainerImage(tree.root, IMAGE)
    spawnSync('useradd', ['--prefix', tree.root, '--create-home', PERSON])
  })
  afterAll(() => tree?.remove())

  test.each(['condor-lhc-worker', 'slurm-lhc-worker'])('%s: containers see the software', async (name) => {
    await apply(readLibrary(name).replaceAll(/\{\{(?!parameter).*?\}\}/g, 'ab'.repeat(16)))
    expect(await inContainer('ls /cvmfs')).toBe('sft.cern.ch\n')
  })

  test('containers see only the listed folders', async () => {
    const settings = 'bind=/cvmfs,/data:/mnt/data\nmount_home=off\nuser_binds=off\n'
    await apply(`[amiconfig]\nplugins=apptainer\n[apptainer]\n${settings}`)
    const poll = 'ls /cvmfs /mnt/data; [ -e /mnt/srv ] || [ -e "$HOME" ] || echo nothing else'
    const seen = '/cvmfs:\nsft.cern.ch\n\n/mnt/data:\nevents\nnothing else\n'
    expect(await inContainer(poll, '--bind', '/srv:/mnt/srv')).toBe(seen)
  })
})
