import { expect } from 'vitest'
import { sharedHomeOf, shareHomeFolder } from '../../cluster/shared-folder.ts'
import { addHomeNetwork } from '../home-network.ts'
import { allowForUpgrade, listInstances, runOn } from '../instances.ts'
import { pairByPin, readInstaller, runSweep, startLendable } from '../steps/lending.ts'
import { interruptAtEachStep } from './interrupt.ts'
import { editLab, eventually, finishJobs, invite, type Lab, ssh, up } from './lab.ts'

const NODES = ['worker-own-0', 'worker-own-1']
const ON_BOTH = `timeout 300 srun --nodelist=${NODES.join()} --nodes=2`

/** The cluster gets two workstations with the same address behind separate NATs, which it fills before it rents a worker. */
export async function lendMachines(lab: Lab): Promise<void> {
  const { stack, site, ada } = lab
  await moveHomeToShare(lab)
  // The rig's disks may be on a tmpfs, where the VM agent's copies would count against the gateway's memory.
  await allowForUpgrade(lab)
  expect(await ada.run('muster pair --cluster lab --yes 2>&1')).toMatch(
    /opens ports.*starts an agent for your own machines.*--pinnedpubkey/s,
  )
  const listCredentials = 'runuser -u muster-own-agent ls /var/lib/muster-gateway/credentials'
  await expect(runOn(lab, 'gateway', listCredentials)).rejects.toThrow('Permission denied')
  for (const number of [1, 2]) {
    const network = addHomeNetwork(stack, site, number)
    const machine = await startLendable(stack, network, sharedHomeOf(site))
    await pairByPin(ada, machine)
    lab.lent.set(network.name, machine)
  }
  const readBanners = `for node in ${NODES.join(' ')}; do timeout 60 head -c 7 </dev/tcp/$node/22; done; echo`
  expect((await ssh(ada, `${ON_BOTH} bash -c '${readBanners}'`)).match(/SSH-2\.0/g)).toHaveLength(4)
  expect(await up(lab)).toContain('already matches')
  await expect(up(lab, '--ports closed')).rejects.toThrow('lab has own machines')

  // The gateway and the head.
  await eventually(async () => expect(await listInstances(lab)).toHaveLength(2))
  for (const worker of await runSweep(ada, 2, 10)) expect(NODES).toContain(worker)
  expect(await listInstances(lab)).toHaveLength(2)
  expect(await runSweep(ada, 10, 40)).toEqual(expect.arrayContaining([...NODES, expect.stringContaining('cloud-a')]))
}

/**
 * A head in a container cannot serve NFS, so the home moves to a folder that the site mounts everywhere. That takes a
 * `down` and an `up`, which are interrupted at each step.
 */
async function moveHomeToShare(lab: Lab): Promise<void> {
  const { site, ada } = lab
  await finishJobs(lab)
  expect((await interruptAtEachStep(ada, 'muster down --yes')).interruptions).toBeGreaterThan(1)
  expect(await listInstances(lab)).toEqual([])
  await shareHomeFolder(site, true)
  editLab(lab, ['home'], { mounted: true })
  // The workstations have no mirror.
  lab.packages.length = 0
  editLab(lab, ['packages'], undefined)
  const { stdout, interruptions } = await interruptAtEachStep(ada, 'muster up --yes')
  expect(stdout).toContain('lab is up')
  expect(interruptions).toBeGreaterThan(8)
  await ssh(ada, 'sudo cp --archive --update=none /srv/home/home/. /home')
  await invite(lab)
}

/**
 * Runs an operation on the gateway. If machines are lent, their agent and their workers must work afterward.
 *
 * @param key - what must become of that agent's key
 */
export function withOwnAgent(key: 'kept' | 'replaced', operation: (lab: Lab) => Promise<unknown>) {
  return async (lab: Lab): Promise<unknown> => {
    const { ada } = lab
    const [machine] = lab.lent.values()
    if (machine === undefined) return operation(lab)
    const before = await readAgentKey(lab)
    await operation(lab)
    expect((await readAgentKey(lab)) === before ? 'kept' : 'replaced').toBe(key)
    // The installer's command has the hash of the coordinator's current key.
    await machine.must((await readInstaller(ada, 'lab')).replace(/\| sh$/, '>/dev/null'))
    expect(await ssh(ada, `${ON_BOTH} hostname | sort`)).toBe(NODES.join('\n'))
    return eventually(async () => expect(await ada.run('muster status')).not.toContain('offline'))
  }
}

async function readAgentKey({ ada }: Lab): Promise<string | undefined> {
  const shown = await eventually(async () => {
    const text = await ada.run('muster cloud show own --json')
    expect(text).toMatch(/"isOnline": ?true/)
    return text
  })
  return /"peer": ?"(\w+)"/.exec(shown)?.[1]
}
