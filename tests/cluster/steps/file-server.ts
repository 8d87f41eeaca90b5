import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { sshKeyOf } from '../../cli/harness/ssh-keys.ts'
import { forwardPort, OWN_NAMESPACE, startingIn } from '../../rig/forward-port.ts'
import { inNamespace } from '../../rig/namespaces.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { installS3Server, prepareS3Server, S3_PORT } from '../../trees/s3-server.ts'
import { until } from '../../until.ts'
import { gatewayOf } from '../bed.ts'
import { instancesOf } from '../machines.ts'
import { findHead, LONG, onHead, type TeamRig } from './team-rig.ts'

const SECRETS = { accessKey: 'ACCESSKEY4711', secretKey: 'secret/key+4711', password: 'password-4711' }
const THESIS = 'sudo stat -c %U /home/emmy/thesis; sudo cat /home/emmy/thesis'
const IS_INSTALLED = 'test -e /usr/lib/muster/muster-agent && echo yes || echo no'

/** Deploys one machine with a home that is backed up. */
async function deploy(rig: TeamRig, name: string, { cloud = 'cloud-a', hasScratch = false, waits = true } = {}) {
  const { world, bed } = rig
  const backup = { repository: `http://${bed.control.address}:${S3_PORT}/backups/lab-home` }
  const volumes = [{ name: 'home', sizeGiB: 1, backup }, ...(hasScratch ? [{ name: 'scratch', sizeGiB: 1 }] : [])]
  const definition = {
    ...{ apiVersion: 'muster/v1', kind: 'Cluster', metadata: { name } },
    services: [{ name: 'head', type: 'fixed', access: 'public', volumes }],
    home: { volume: 'home' },
    users: [{ name: 'emmy', keys: [sshKeyOf('emmy')] }],
    clouds: [{ agent: cloud }],
  }
  const { accessKey, secretKey, password } = SECRETS
  const secrets = Object.entries({ 'access-key': accessKey, 'secret-key': secretKey, password }).flatMap(
    ([key, value]) => ['--secret-file', `backup-${key}=${world.file(key, value)}`],
  )
  const file = world.file(`${name}.yaml`, JSON.stringify(definition))
  await world.muster('up', file, ...secrets, '--yes', '--no-ssh', ...(waits ? [] : ['--no-wait']))
}

function startS3Server({ stack, bed: { control } }: TeamRig): void {
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-s3-')))
  installS3Server(path)
  const server = startingIn(control.namespace)(...prepareS3Server(path, SECRETS)(control.address))
  stack.defer(async () => void (await server.stop('SIGKILL')))
}

/** Sends the machines' connections to the first cloud agent to another port, or ends that. */
function redirectAgentTo({ bed }: TeamRig, port: number | undefined): void {
  const rule = port === undefined ? '' : `tcp dport 4002 dnat to ${bed.control.address}:${port};`
  const table = `table ip detour { chain prerouting { type nat hook prerouting priority -100; ${rule} }; }`
  inNamespace(gatewayOf(bed), 'nft -f -', `table ip detour\ndelete table ip detour\n${table}\n`)
}

/** Repeats a `muster` command until its output matches. */
async function waitForOutput({ world }: TeamRig, command: string, pattern: RegExp): Promise<void> {
  const check = async () => expect(await world.musterJson(...command.split(' '))).toMatch(pattern)
  await vi.waitFor(check, { timeout: LONG.timeoutMs, interval: LONG.everyMs })
}

/** Counts the volumes that the cloud itself shows as devices of the head. */
async function countVolumes(rig: TeamRig): Promise<number> {
  const { instance = '', cloud } = await findHead(rig)
  const devices = await rig.clouds.lxc(['config', 'device', 'show', instance, '--project', cloud])
  return devices.match(/source: muster-vol-/g)?.length ?? 0
}

/** One stock machine that cannot get the VM agent at first, and the life of its home. SeaweedFS is the S3 server. */
export const STEPS: Steps<TeamRig> = {
  'blocked-download': {
    title: 'a machine that cannot reach its cloud agent says why on its console and in the events',
    async run(rig) {
      startS3Server(rig)
      redirectAgentTo(rig, 1)
      await deploy(rig, 'lab', { hasScratch: true, waits: false })
      const event = /head-0 +cannot install the VM agent: download from http:\S+ failed .*Next: allow this machine/
      await waitForOutput(rig, 'cluster events lab', event)
      expect(await rig.world.musterJson('machine', 'console', 'lab/head-0')).toContain(
        'muster-bootstrap: error: download from',
      )
    },
  },

  'altered-download': {
    title: 'another file is never run',
    after: ['blocked-download'],
    async run(rig) {
      await using stack = new AsyncDisposableStack()
      const impostor = stack.use(createServer((_request, response) => void response.end('#!/bin/sh\ntouch /ran\n')))
      await once(impostor.listen(0, '127.0.0.1'), 'listening')
      const { port } = impostor.address() as AddressInfo
      const { namespace, address } = rig.bed.control
      await forwardPort(stack, port, { clients: namespace, address, server: OWN_NAMESPACE })
      redirectAgentTo(rig, port)
      await waitForOutput(rig, 'cluster events lab', /the file from \S+ does not match SHA-256 \w+, and was not run/)
      expect(await onHead(rig, `${IS_INSTALLED}; find / -maxdepth 1 -name ran`)).toBe('no')
    },
  },

  'late-join': {
    title: 'the machine joins once the port works, even after a power cut and without curl',
    after: ['blocked-download'],
    async run(rig) {
      await onHead(rig, 'mv /usr/bin/curl /root')
      const { cloud, instance = '' } = await findHead(rig)
      await rig.clouds.lxc(['restart', '--force', instance, '--project', cloud])
      redirectAgentTo(rig, undefined)
      await waitForOutput(rig, 'status lab', /^head-0 .* ready /m)
      expect([(await findHead(rig)).instance, await onHead(rig, IS_INSTALLED)]).toEqual([instance, 'yes'])
      await rig.world.muster('cluster', 'ssh-config', 'lab')
    },
  },

  backup: {
    title: 'the home is backed up with the secrets that the cloud agent has passed on',
    after: ['late-join'],
    async run(rig) {
      await rig.laptop.run('lab', 'sudo -u emmy sh -c "echo chapter one >/home/emmy/thesis"')
      await rig.laptop.run('lab', 'sudo muster-backup home now 2>&1')
      const isShown = async () => /backed up at/.test(await rig.laptop.muster('status', 'lab', '--json')) || undefined
      await until('the status', isShown, LONG)
    },
  },

  restore: {
    title: '"volume restore" brings a file back, and keeps the one that it replaces',
    after: ['backup'],
    async run({ laptop }) {
      const restore = (...options: readonly string[]) => laptop.muster('volume', 'restore', 'lab', 'home', ...options)
      await laptop.run('lab', 'sudo -u emmy sh -c "echo oops >/home/emmy/thesis"')
      expect(await restore('--list')).toMatch(/^[0-9a-f]{8} +\d{4}-/m)
      await expect(restore()).rejects.toThrow('--yes')
      const { replacedFolder } = JSON.parse(await restore('--yes', '--json'))
      expect(await laptop.run('lab', THESIS)).toBe('emmy\nchapter one')
      expect(await laptop.run('lab', `sudo cat ${replacedFolder}/home/emmy/thesis`)).toBe('oops')
    },
  },

  'remove-volume': {
    title: 'a volume that is removed from the definition is detached, but only once nothing uses it',
    after: ['late-join'],
    async run(rig) {
      const { laptop, world } = rig
      await laptop.run('lab', 'sudo sh -c "mkdir /srv/scratch/a /mnt/mine && mount --bind /srv/scratch/a /mnt/mine"')
      await deploy(rig, 'lab')
      expect((await laptop.ssh('lab', 'mountpoint -q /srv/scratch')).code).not.toBe(0)
      // Without the bind mount, the volume would have been detached by the time that this has reached the machine.
      await world.muster('cluster', 'user', 'add', 'lab', 'emmy', '--admin')
      expect(await countVolumes(rig)).toBe(2)
      await laptop.run('lab', 'sudo umount /mnt/mine')
      await until('the detachment', async () => (await countVolumes(rig)) === 1 || undefined, LONG)
      await waitForOutput(rig, 'volume list', /lab\.scratch .* kept {2}/)
    },
  },

  'restore-elsewhere': {
    title: 'a cluster in the other cloud gets the files with their owners',
    after: ['backup'],
    async run(rig) {
      const { laptop, world } = rig
      await laptop.run('lab', 'echo since the backup >~/last')
      await laptop.muster('down', 'lab', '--yes')
      await deploy(rig, 'far', { cloud: 'cloud-b' })
      await world.muster('cluster', 'ssh-config', 'far')
      expect((await laptop.ssh('far', 'sudo muster-backup home now')).stderr).toContain('muster volume restore')
      await laptop.muster('volume', 'restore', 'far', 'home', '--yes')
      expect(await laptop.run('far', THESIS)).toBe('emmy\nchapter one')
      expect(await laptop.run('far', 'cat ~/last')).toBe('since the backup')
      await laptop.run('far', 'sudo muster-backup home now 2>&1')
      await laptop.muster('down', 'far', '--yes')
      expect(await instancesOf(rig.bed)).toEqual([])
    },
  },
}
