import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { CONTROL_GATEWAY } from '../../clouds/lxd/networks.ts'
import { runInInstance } from '../../clouds/lxd/run-in-instance.ts'
import { shareHomeFolder } from '../../cluster/shared-folder.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { allowForUpgrade, runOn } from '../instances.ts'
import { STOCK_IMAGE } from '../site.ts'
import { type ClusterRig, LONG } from './cluster-rig.ts'
import { HOME, loseInstanceAndVolume, OTHER } from './losses.ts'
import { expectOwnWorkers, WORKER_STEPS } from './own-workers.ts'

const SSH_PORT = 2222
const WORKSTATION = `ssh://root@${CONTROL_GATEWAY}:${SSH_PORT}`

async function onWorkstation({ site }: ClusterRig, script: string): Promise<string> {
  return await runInInstance({ folder: site.folder, project: OTHER, instance: 'ws1' }, ['sh', '-ec', script])
}

/** Starts a machine behind the other cloud's NAT, on which Ada is root over ssh. */
async function startWorkstation(rig: ClusterRig): Promise<void> {
  const { site, laptop } = rig
  await site.lxc(['launch', STOCK_IMAGE, 'ws1', '--project', OTHER, '-c', 'limits.cpu=1', '-c', 'limits.memory=1GiB'])
  const proxy = [`listen=tcp:${CONTROL_GATEWAY}:${SSH_PORT}`, 'connect=tcp:127.0.0.1:22']
  await site.lxc(['config', 'device', 'add', '--project', OTHER, 'ws1', 'ssh', 'proxy', ...proxy])
  const key = await laptop.run("ssh-keygen -q -t ecdsa -N '' -f .ssh/id_ecdsa; cat .ssh/id_ecdsa.pub")
  await onWorkstation(
    rig,
    `cloud-init status --wait || :; mkdir -p /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys`,
  )
  await laptop.run(`ssh -oStrictHostKeyChecking=accept-new ${WORKSTATION} true`)
}

/** Waits until the cluster has both of its agents. @returns the key of the one for own machines */
async function readOwnAgent({ laptop }: ClusterRig): Promise<string> {
  await until(
    'the cluster',
    async () => /^lab\b.* ready/im.test(await laptop.run('muster cluster list')) || undefined,
    {
      timeoutMs: 120_000,
      everyMs: 2000,
    },
  )
  const shown = await laptop.run('muster cloud show own --json')
  expect(shown).toMatch(/"isOnline": ?true/)
  return /"peer": ?"(\w+)"/.exec(shown)?.[1] ?? ''
}

/** The gateway's second agent, and its installer. */
export const STEPS: Steps<ClusterRig> = {
  'own-agent': {
    title: 'a closed gateway opens its ports, and starts an agent that cannot read its credential',
    async run(rig) {
      const { laptop } = rig
      // A head in a container cannot serve NFS.
      await shareHomeFolder(rig.site, true)
      await laptop.run(`muster up --cloud ${HOME} --cpus 1 --max-workers 1 --init`)
      await laptop.run("sed -i 's/^home:.*/home: { mounted: true }/' lab.yaml; muster up --yes")
      // The rig's disks may be on a tmpfs, where the VM agent's copies would count against the gateway's memory.
      await allowForUpgrade(rig)
      expect(await laptop.run('muster pair --cluster lab --yes 2>&1')).toMatch(
        /opens ports.*starts an agent for your own machines.*--pinnedpubkey/s,
      )
      await laptop.run(`sed -i 's/^clouds:.*/&\\n  - agent: own/' lab.yaml; muster up --yes`)
      expect(await laptop.run('muster up --yes 2>&1')).toContain('already matches')
      await expect(laptop.run('muster up --ports closed --yes')).rejects.toThrow('lab has own machines')
      await readOwnAgent(rig)
      await expect(
        runOn(rig, 'gateway', 'runuser -u muster-own-agent ls /var/lib/muster-gateway/credentials'),
      ).rejects.toThrow('Permission denied')
    },
  },

  ...WORKER_STEPS,

  'own-rebuild': {
    title: 'the agent gets its keys back after the loss of the gateway and its state',
    after: ['own-agent'],
    async run(rig) {
      const before = await readOwnAgent(rig)
      await loseInstanceAndVolume(rig, HOME)
      await rig.laptop.run('muster up --yes')
      expect(await readOwnAgent(rig)).toBe(before)
    },
  },

  'own-keys': {
    title: 'the removal of a device replaces its keys',
    after: ['own-agent'],
    async run(rig) {
      const { laptop } = rig
      const before = await readOwnAgent(rig)
      await laptop.run('muster device export access.json')
      await (await rig.computer('stolen')).run(`muster device import ${laptop.home}/access.json`)
      await laptop.run("muster device remove 'muster on stolen' --keep all --yes")
      expect(await readOwnAgent(rig)).not.toBe(before)
      expect(await laptop.run('muster up --yes 2>&1')).toContain('already matches')
    },
  },

  'workers-remain': {
    title: 'after all that, the own workers still run jobs',
    needs: ['workstations'],
    after: ['two-nats', 'own-rebuild', 'own-keys'],
    run: expectOwnWorkers,
  },

  installer: {
    title: 'the printed command shows a PIN, and "pair ssh://" reads one from a machine that is installed or paired',
    // The coordinator's pin is then no longer the one that the laptop has signed in to.
    after: ['own-keys'],
    async run(rig) {
      const { laptop } = rig
      await startWorkstation(rig)
      const command = /curl .* \| sudo sh/.exec(await laptop.run('muster pair --cluster lab'))?.[0] ?? 'false'
      expect(await onWorkstation(rig, command)).toMatch(/root in both directions.*PIN +[A-Z]{4}-[A-Z]{4}/s)
      for (const content of ['first', 'second']) {
        writeFileSync(
          join(laptop.home, 'note'),
          `#cloud-config\nwrite_files: [{ path: /etc/note, content: ${content} }]\n`,
        )
        await laptop.run(
          `muster context save note --name ${content}; muster pair ${WORKSTATION} --context ${content} --yes`,
        )
        expect(await onWorkstation(rig, 'cat /etc/note')).toContain(content)
      }
    },
  },

  'own-down': {
    title: 'down unpairs the machine, and the next gateway starts with the agent and takes the machine over',
    after: ['installer'],
    async run(rig) {
      const { laptop } = rig
      await laptop.run('muster down --yes --delete-data')
      const isUnpaired = async () =>
        (await onWorkstation(rig, 'cat /etc/issue.d/*')).includes('removed this machine') || undefined
      await until('the machine to notice', isUnpaired, { ...LONG, timeoutMs: 30_000 })
      await laptop.run('muster up --yes --no-wait')
      await laptop.run(`muster context save note --name note; muster pair ${WORKSTATION} --context note --yes`)
    },
  },
}
