import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { parse } from 'yaml'
import { CONTAINERS } from '../../image/container-base.ts'
import type { Workstation } from '../../machines/workstation.ts'
import { PROJECT_ROOT } from '../../program.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { editDefinition } from '../edit-definition.ts'
import type { Laptop } from '../laptop.ts'
import { LONG, waitFor } from './cluster-rig.ts'
import { pairByPin, runSweep, shortenWorkerTimeout } from './lending.ts'
import type { ServerRig } from './server-rig.ts'

const TUTORIAL = readFileSync(join(PROJECT_ROOT, 'docs/lab-computers.md'), 'utf8')
const [UP = '', PAIR = '', RUN = '', PAUSE = '', DOWN = ''] = Array.from(
  TUTORIAL.matchAll(/^```sh\n(.*?)^```/gms),
  ([, text]) => text,
)
const FIREWALL = `table inet filter {
  chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; tcp dport 22 accept; }
}`
const LIST_CONTAINERS = "systemctl list-units --plain --no-legend 'muster-*-container.service' | cut -d' ' -f1"
/** A file on the head's volume. */
const THESIS = '/srv/home/thesis'

async function countContainers({ server }: ServerRig): Promise<number> {
  return (await server.must(LIST_CONTAINERS)).split('\n').filter(Boolean).length
}

/** Runs `down`, after which the lent machines delete their base image. The rig has no mirror, so they get it back. */
async function takeDown({ type }: ServerRig, lent: readonly Workstation[]): Promise<string> {
  for (const machine of lent) await machine.must(`test -e /root/base || cp -a ${CONTAINERS}/base /root`)
  const output = await type(DOWN)
  for (const { name, must } of lent) {
    await until(`${name} to clean up`, () => must(`test ! -e ${CONTAINERS}/base`).catch(() => undefined))
    await must(`cp -al /root/base ${CONTAINERS}`)
  }
  return output
}

/** Waits until the head responds, and runs a job on the server's worker. */
async function expectWorking({ laptop }: ServerRig): Promise<void> {
  // Slurm runs the job elsewhere until that node has registered.
  const script = `cat ${THESIS}; timeout 20 srun --nodelist=worker-own-0 hostname | grep -x worker-own-0`
  const output = await until('a job', () => laptop.run(`timeout 60 ssh lab '${script}'`).catch(() => undefined), LONG)
  expect(output).toBe('draft\nworker-own-0')
}

/** Gives the definition the services' settings of the HTCondor template. */
function switchToHtcondor({ home }: Laptop): void {
  const { services } = parse(readFileSync(join(PROJECT_ROOT, 'clusters/library/htcondor.yaml'), 'utf8'))
  for (const index of [0, 1])
    for (const key of ['context', 'demand', 'provides', 'parameters'])
      editDefinition(join(home, 'lab.yaml'), ['services', index, key], services[index][key])
}

export const STEPS: Steps<ServerRig> = {
  firewall: {
    title: 'a firewall in the way gets the command that opens it, and nothing is installed',
    async run({ laptop, server, type }) {
      await type(`${UP.trim()} --init`)
      await laptop.run("sed -i 's/^home:.*/home: { mounted: true }/' lab.yaml")
      await server.must(`nft -f - <<'END'\n${FIREWALL}\nEND`)
      const refusal = await type(UP).then(() => 'it has worked', String)
      expect(refusal).toMatch(/firewall of \w+ blocks ports.*sudo nft insert rule/s)
      await server.must('test ! -e /var/lib/muster-server')
      const command = /sudo nft insert.*accept/s.exec(refusal.replaceAll(/\s+/g, ' '))?.[0]
      await server.must(`${command}; nft insert rule inet filter input udp dport 51820 accept`)
    },
  },

  address: {
    title: 'the plan has the address that ssh uses, even if the server has others',
    after: ['firewall'],
    async run({ laptop, server, type }) {
      const second = server.address.replace(/\d+$/, '200')
      await server.must(`ip address add ${second}/32 dev eth0`)
      await laptop.run(`printf 'Host second\\n  HostName ${second}\\n  StrictHostKeyChecking no\\n' >>.ssh/config`)
      expect(await type('muster up --cloud ssh://second --dry-run')).toContain(second)
    },
  },

  up: {
    title: 'up builds a gateway, a head and a worker on the server',
    after: ['firewall'],
    async run(rig) {
      expect(await rig.type(UP)).toContain('lab is up')
      expect(await countContainers(rig)).toBe(3)
      await rig.laptop.run(`ssh lab 'echo draft | sudo tee ${THESIS}'`)
      await expectWorking(rig)
      expect(await rig.type('muster up')).toContain('already matches')
    },
  },

  workstation: {
    title: 'a workstation joins, runs a job together with the server, and pauses',
    after: ['up'],
    async run({ type }) {
      expect(await type(PAIR)).toMatch(/root in both directions.*has run a job/s)
      const output = await type(RUN)
      for (const slot of [0, 1]) expect(output).toMatch(new RegExp(`^worker-own-${slot}\\r*$`, 'm'))
      expect(await type(PAUSE)).toMatch(/Paused.*Resumed/s)
    },
  },

  'power-cut': {
    title: 'a machine behind NAT joins by its PIN, and a sweep completes although it loses its power',
    after: ['workstation'],
    async run({ laptop, add, type }) {
      shortenWorkerTimeout(laptop)
      await type('muster up')
      const desktop = await add('home1', 'desktop')
      await pairByPin(laptop, desktop)
      const isBusy = waitFor('squeue --noheader --states=RUNNING --nodelist=worker-own-2 | grep -q .')
      const unplug = () => laptop.run(`ssh lab "${isBusy}"`).then(() => desktop.cutPower())
      const [workers] = await Promise.all([runSweep(laptop, 8, 20), unplug()])
      expect(new Set(workers)).toEqual(new Set(['worker-own-0', 'worker-own-1']))
    },
  },

  'server-pause': {
    title: 'on the server, pause stops only the worker, and leave is refused',
    after: ['up'],
    async run(rig) {
      await rig.server.must('muster-agent pause')
      expect(await countContainers(rig)).toBe(2)
      await expect(rig.server.must('muster-agent leave')).rejects.toThrow('has-head')
      expect(await rig.laptop.run(`ssh lab cat ${THESIS}`)).toBe('draft')
      await rig.server.must('muster-agent resume')
    },
  },

  reboot: {
    title: 'everything returns by itself after a reboot of the server',
    after: ['up'],
    async run(rig) {
      await rig.server.shutDown()
      rig.laptop.endLogins()
      await rig.server.boot()
      await expectWorking(rig)
    },
  },

  down: {
    title: 'down removes all containers, and keeps the volume',
    after: ['workstation'],
    async run(rig) {
      const { server, ws1 } = rig
      expect(await takeDown(rig, [server, ws1])).toMatch(/Unpairing.*Your files are kept on:.*lab\.home/s)
      expect([await server.must(LIST_CONTAINERS), await ws1.must(LIST_CONTAINERS)]).toEqual(['', ''])
      expect(await server.must('cat /var/lib/muster-server/volumes/*/thesis')).toBe('draft')
      await server.must('test ! -e /etc/systemd/system/muster-server.service')
    },
  },

  'up-again': {
    title: 'up returns to the same server with its files, and both machines run a sweep with HTCondor',
    after: ['down'],
    async run({ laptop, type }) {
      switchToHtcondor(laptop)
      expect(await type('muster up')).toContain('lab is up')
      expect(await laptop.run(`ssh lab cat ${THESIS}`)).toBe('draft')
      expect(await type(PAIR)).toMatch(/worker-own-1 .*has run a job/)
      expect(new Set(await runSweep(laptop, 6, 20))).toEqual(new Set(['worker-own-0', 'worker-own-1']))
    },
  },

  'pair-again': {
    title: '"pair ssh://" gives a context to a machine that has left, and another one while it is paired',
    after: ['up-again'],
    async run({ laptop, ws1, type }) {
      await ws1.must('muster-agent leave')
      for (const name of ['first', 'second']) {
        writeFileSync(join(laptop.home, name), `#cloud-config\nwrite_files: [{ path: /etc/note, content: ${name} }]\n`)
        await type(`muster context save ${name} --name ${name}; muster pair ssh://ws1 --context ${name}`)
        expect(await ws1.must('cat /etc/note')).toBe(name)
      }
    },
  },
}
