import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { slurmPackages } from '../slurm/packages.ts'
import { type Computer, createComputer, SHARING_PACKAGES } from './computer.ts'
import { listeningAddresses, processesOf, reboot } from './processes.ts'

const CLUSTER_PACKAGES = ['nfs-kernel-server', 'nfs-common', 'wireguard-tools', 'wireguard-go']
/** Each machine installs Slurm under emulation. */
const TIMEOUT_MS = 3_600_000

describe('a Slurm cluster on the computer of an ordinary user', { tags: ['own-computer'], timeout: TIMEOUT_MS }, () => {
  let computer: Computer
  beforeAll(async () => {
    computer = await createComputer({
      packages: [...SHARING_PACKAGES, ...CLUSTER_PACKAGES, ...slurmPackages('bookworm')],
    })
  }, TIMEOUT_MS)
  afterAll(() => computer?.[Symbol.asyncDispose]())

  test('comes up from the stock image, and listens only on loopback', async () => {
    expect(await computer.run('muster up --cloud local --max-workers 1 --yes')).toContain('lab is up.')
    expect(await computer.run('ssh lab "whoami; hostname --short"')).toBe('ada\nhead-0')
    expect(await listeningAddresses(computer)).toEqual(['127.0.0.1'])
  })

  test('runs a job on a new worker, and brings its result home', async () => {
    await computer.write('study/numbers', '3\n1\n2\n')
    const output = await computer.run('cd study; muster run -- sh -c "sort numbers > sorted; hostname"')
    expect(output).toMatch(/^worker-local-0\b/)
    expect(await computer.run('cat study/sorted')).toBe('1\n2\n3')
  })

  test('comes back after a reboot of the computer, with the files on both disks of the head', async () => {
    await computer.run('ssh lab "echo home > thesis; echo root > /var/tmp/note; sync"')
    await reboot(computer)
    expect(await computer.run('muster up --yes')).toContain('lab is up.')
    expect(await computer.run('ssh lab cat thesis /var/tmp/note')).toBe('home\nroot')
  })

  test('goes down, and keeps the home volume until she deletes it', async () => {
    await computer.run('ssh lab "echo unflushed >> thesis"')
    expect(await computer.run('muster down --yes')).toContain('lab.home')
    await expect.poll(() => processesOf(computer)).toEqual([])
    const folder = '.local/state/muster/local'
    expect(await computer.run(`ls ${folder}/machines`)).toBe('')
    const read = `/sbin/debugfs -R "cat /home/ada/thesis" ${folder}/volumes/*/data.raw`
    expect(await computer.run(read)).toBe('home\nunflushed')
    expect(await computer.run('muster up --dry-run 2>&1')).toMatch(/lab\.home .* with its data/)
    await computer.run('muster volume delete lab.home --cloud local --delete-data --yes')
    expect(await computer.run(`ls ${folder}/volumes`)).toBe('')
  })
})
