import { join } from 'node:path'
import { expect } from 'vitest'
import { sharedHomeOf } from '../../cluster/shared-folder.ts'
import type { NetworkAttachment, Workstation } from '../../machines/workstation.ts'
import { inNamespace, ip } from '../../rig/namespaces.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { editDefinition } from '../edit-definition.ts'
import { listInstances, runOn } from '../instances.ts'
import { type ClusterRig, LONG, ssh, waitFor } from './cluster-rig.ts'
import { pairByPin, runSweep, shortenWorkerTimeout, startLendable } from './lending.ts'

const [FIRST, SECOND, RENTED] = ['worker-own-0', 'worker-own-1', 'worker-cloud-a-0']
const NAT = `table inet router {
  chain forward { type filter hook forward priority 0; iifname wan ct state new drop; }
  chain nat { type nat hook postrouting priority 100; oifname wan masquerade; }
}`
/** The workstations of each rig, in the order of their slots. */
const workstations = new WeakMap<ClusterRig, readonly Workstation[]>()

/** Connects a home network with a NAT to the site's host. In every one, the machine has the same address. */
export function addHomeNetwork({ stack, site }: ClusterRig, number: number): NetworkAttachment {
  const [name, link, address] = [`desktop${number}`, `10.82.${number}`, '192.168.1.10']
  const [router, namespace] = [`${site.host}-router${number}`, `${site.host}-${name}`]
  ip([`netns add ${router}`, `netns add ${namespace}`])
  stack.defer(() => ip([`netns del ${router}`, `netns del ${namespace}`]))
  const uplink = `home${number}`
  const configure = (device: string, own: string) => [`address add ${own}/24 dev ${device}`, `link set ${device} up`]
  ip([`link add ${uplink} type veth peer name wan netns ${router}`, ...configure(uplink, `${link}.1`)], site.host)
  ip([`link add lan type veth peer name eth0 netns ${namespace}`, ...configure('lan', '192.168.1.1')], router)
  ip([...configure('wan', `${link}.2`), `route add default via ${link}.1`], router)
  ip(['link set lo up', ...configure('eth0', address), 'route add default via 192.168.1.1'], namespace)
  inNamespace(router, 'echo 1 >/proc/sys/net/ipv4/ip_forward; nft -f -', NAT)
  return { name, namespace, address }
}

/** Waits until the cloud has no worker, but only the gateway and the head. */
async function untilNothingIsRented(rig: ClusterRig): Promise<void> {
  await until('the rented workers to go', async () => (await listInstances(rig)).length === 2 || undefined, LONG)
}

/** Checks that both machines are online, and run a job. */
export async function expectOwnWorkers(rig: ClusterRig): Promise<void> {
  const output = await ssh(rig, 'lab', `timeout 300 srun --nodelist=${FIRST},${SECOND} --nodes=2 hostname | sort`)
  expect(output).toBe(`${FIRST}\n${SECOND}`)
  expect(await rig.laptop.run('muster status')).not.toContain('offline')
}

/** Own machines as the workers of a head in a cloud. */
export const WORKER_STEPS: Steps<ClusterRig> = {
  'two-nats': {
    title: 'two machines with the same address behind separate NATs become nodes, and run one job together',
    needs: ['workstations'],
    after: ['own-agent'],
    async run(rig) {
      const { stack, site, laptop } = rig
      shortenWorkerTimeout(laptop)
      editDefinition(join(laptop.home, 'lab.yaml'), ['services', 1, 'idleSeconds'], 20)
      await laptop.run('muster up --yes')
      const machines: Workstation[] = []
      for (const number of [1, 2]) {
        const machine = await startLendable(stack, addHomeNetwork(rig, number), sharedHomeOf(site))
        machines.push(machine)
        await pairByPin(laptop, machine)
      }
      workstations.set(rig, machines)
      const readBanners = `for node in ${FIRST} ${SECOND}; do timeout 60 head -c 7 </dev/tcp/$node/22; done; echo`
      const output = await ssh(rig, 'lab', `srun --nodelist=${FIRST},${SECOND} --nodes=2 bash -c '${readBanners}'`)
      expect(output.match(/SSH-2\.0/g)).toHaveLength(4)
    },
  },

  'own-first': {
    title: 'a sweep that fits the own machines rents nothing',
    needs: ['workstations'],
    after: ['two-nats'],
    async run(rig) {
      await untilNothingIsRented(rig)
      for (const worker of await runSweep(rig.laptop, 2, 20)) expect([FIRST, SECOND]).toContain(worker)
      expect(await listInstances(rig)).toHaveLength(2)
    },
  },

  'own-overflow': {
    title: 'without the coordinator, a sweep fills them, overflows and shrinks, although one loses its power',
    needs: ['workstations'],
    after: ['own-first'],
    async run(rig) {
      const { laptop } = rig
      const [, second] = workstations.get(rig) ?? []
      await runOn(rig, 'gateway', 'systemctl stop muster-coordinator')
      const unplug = async () => {
        await ssh(rig, 'lab', waitFor(`squeue --noheader --states=RUNNING --nodelist=${SECOND} | grep -q .`))
        await second?.cutPower()
      }
      const [workers] = await Promise.all([runSweep(laptop, 10, 40), unplug()])
      expect(new Set(workers)).toEqual(new Set([FIRST, RENTED]))
      await untilNothingIsRented(rig)

      await runOn(rig, 'gateway', 'systemctl start muster-coordinator')
      const readStatus = () => laptop.run('muster status').catch(() => '')
      await until('the status', async () => /desktop2 +.*offline/.test(await readStatus()) || undefined, LONG)
      await second?.boot()
      await ssh(rig, 'lab', waitFor(`sinfo --noheader --nodes=${SECOND} --format=%T | grep -qx idle`))
      expect(await ssh(rig, 'lab', `srun --nodelist=${SECOND} hostname`)).toBe(SECOND)
    },
  },
}
