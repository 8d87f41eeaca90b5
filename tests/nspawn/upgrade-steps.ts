import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { findBuiltProgram } from '../built-program.ts'
import { listed, pair, publish } from '../machines/scenes.ts'
import { BROKEN_VERSION, makeBrokenAgent, PROLONG_TRIAL } from '../releases/broken-build.ts'
import { CURRENT_VERSION, previousRelease } from '../releases/previous-release.ts'
import type { Steps } from '../scenario/step-runner.ts'
import { CHANNEL, type PairedRig } from './paired-rig.ts'

const SLOWLY = { timeout: 3 * 60_000, interval: 500 }
const MAIN_PID = '$(systemctl show -P MainPID muster-agent)'
/** Lists the agent's processes, including any that supervise a trial. */
const PROCESSES = "pgrep -f '/muster-agen[t] run'"
const USERS = ['ops', 'guest', 'auditor']

/** A context whose users may use sudo, and whose script logs each run under a name. */
function contextOf(script: string, administrators: readonly string[]): string {
  const users = administrators.map((name) => ({ name, sudo: 'ALL=(ALL) NOPASSWD:ALL' }))
  return `#cloud-config\nusers: ${JSON.stringify(users)}\nruncmd:\n  - echo ${script} >>/var/log/runs-of-${script}\n`
}

/** Runs `muster machine COMMAND` on the machine, once the coordinator sees it. */
async function order({ site }: PairedRig, command: string, ...args: readonly string[]): Promise<void> {
  await vi.waitFor(async () => expect(await listed(site)).toMatchObject([{ isOnline: true }]), SLOWLY)
  const [{ id = '' } = {}] = await listed(site)
  await site.musterDone(['machine', command, id, ...args, '--yes'])
  expect(await site.musterDone(['machine', 'show', id])).toMatch(/^state +configured$/m)
}

/** Checks who may use sudo, and that each of these scripts has run exactly once. */
async function expectState({ must }: PairedRig, administrators: readonly string[], scripts: readonly string[]) {
  const trySudo = `for user in ${USERS.join(' ')}; do runuser -u $user -- sudo -n echo $user 2>/dev/null || :; done`
  expect((await must(trySudo)).split('\n')).toEqual(administrators)
  expect((await must('cat /var/log/runs-of-*')).split('\n')).toEqual(scripts.toSorted())
}

/** Waits until a confirmed version is the service's only process. The installed executable never changes. */
async function expectAgent({ must }: PairedRig, version: string): Promise<void> {
  const readVersion = `[ "$(${PROCESSES})" = ${MAIN_PID} ]; systemctl is-active --quiet muster-agent; /proc/${MAIN_PID}/exe --version`
  await vi.waitFor(async () => expect(await must(readVersion)).toBe(version), SLOWLY)
  expect(await must('muster-agent --version')).toBe(version)
  expect(await must('/usr/lib/muster/muster-agent --version')).toBe((await previousRelease()).version)
}

/** The documented order: the coordinator first, whose release then updates the agent. */
export const STEPS: Steps<PairedRig> = {
  'old-machine': {
    title: 'the previous release pairs a machine, and applies a sudo rule and a script',
    async run(rig) {
      const { site, machine, must } = rig
      // Many stock images lack it, and every version has to start there.
      await must('rm /usr/lib/*/libatomic.so.*; ldconfig')
      await publish(site, 'web', contextOf('web', ['ops']))
      await publish(site, 'audit', contextOf('audit', ['auditor']))
      await pair(site, machine, 'web')
      await expectState(rig, ['ops'], ['web'])
    },
  },

  'new-cli': {
    title: 'the old coordinator and agent take orders from the new CLI',
    after: ['old-machine'],
    async run(rig) {
      rig.site.programs.muster = await findBuiltProgram('muster')
      await order(rig, 'apply', 'web', '--force')
      await expectState(rig, ['ops'], ['web'])
    },
  },

  'new-coordinator': {
    title: 'the new coordinator opens the database, and serves the old CLI and agent',
    after: ['new-cli'],
    async run(rig) {
      const { site } = rig
      await site.coordinator.stop()
      site.programs.coordinator = await findBuiltProgram('muster-coordinator')
      await site.coordinator.start()
      site.programs.muster = join((await previousRelease()).programs, 'muster')
      await order(rig, 'apply', 'web', '--force')
      await expectState(rig, ['ops'], ['web'])
      site.programs.muster = await findBuiltProgram('muster')
    },
  },

  'broken-update': {
    title: 'a new agent applies a context during its trial, crashes, and is rolled back and not tried again',
    after: ['new-coordinator'],
    async run(rig) {
      const { site, machine, must } = rig
      using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-broken-'))
      await site.releases.publish({
        channel: CHANNEL,
        version: BROKEN_VERSION,
        file: await makeBrokenAgent(folder.path),
      })
      await must(`touch ${PROLONG_TRIAL}`)
      const update = machine.run('muster-agent update')
      const readVersion = `systemctl is-active --quiet muster-agent; /proc/${MAIN_PID}/exe --version`
      await vi.waitFor(async () => expect(await must(readVersion)).toBe(BROKEN_VERSION), SLOWLY)
      await order(rig, 'apply', 'audit')
      await expectState(rig, ['auditor'], ['web', 'audit'])
      await must(`rm ${PROLONG_TRIAL}`)

      const { code, stdout, stderr } = await update
      expect(`${stdout}${stderr}`).toContain(`${BROKEN_VERSION} was tried and rolled back: it crashed.`)
      expect(code).toBe(1)
      await expectAgent(rig, (await previousRelease()).version)
      await machine.console().expect(new RegExp(`Version ${RegExp.escape(BROKEN_VERSION)} was tried and rolled back`))
      const restarts = await must('systemctl show -P NRestarts muster-agent')
      expect(await must('muster-agent update 2>&1 || :')).toContain(`${BROKEN_VERSION} is available but was rejected`)
      expect(await must('systemctl show -P NRestarts muster-agent')).toBe(restarts)
      expect(await must('ls /var/lib/muster/versions')).not.toContain(BROKEN_VERSION)
    },
  },

  'rolled-back': {
    title: 'the old agent runs with that state: it undoes the apply of the new one, and runs no script twice',
    after: ['broken-update'],
    async run(rig) {
      await order(rig, 'apply', 'audit')
      await expectState(rig, ['auditor'], ['web', 'audit'])
      await order(rig, 'undo')
      await expectState(rig, ['ops'], ['web', 'audit'])
      await publish(rig.site, 'web', contextOf('web', ['ops', 'guest']))
      await order(rig, 'apply', 'web')
      await expectState(rig, ['ops', 'guest'], ['web', 'audit'])
    },
  },

  update: {
    title: 'the agent updates itself, undoes the apply of the old one, and runs no script twice',
    after: ['rolled-back'],
    async run(rig) {
      const { site, must } = rig
      const file = await findBuiltProgram('muster-agent')
      await site.releases.publish({ channel: CHANNEL, version: CURRENT_VERSION, file })
      expect(await must('muster-agent update')).toContain(`${CURRENT_VERSION} is running and confirmed.`)
      await expectAgent(rig, CURRENT_VERSION)
      await order(rig, 'undo')
      await expectState(rig, ['ops'], ['web', 'audit'])
      for (const [context, administrator] of [
        ['web@1', 'ops'],
        ['audit', 'auditor'],
      ] as const) {
        await order(rig, 'apply', context)
        await expectState(rig, [administrator], ['web', 'audit'])
      }
    },
  },

  reboot: {
    title: 'after a reboot the new version runs with the same owner and state, and can be stopped',
    after: ['update'],
    async run(rig) {
      const { machine, must } = rig
      await machine.shutDown()
      await machine.start()
      await machine.console().expect(/This machine belongs to alice/)
      await expectAgent(rig, CURRENT_VERSION)
      await expectState(rig, ['auditor'], ['web', 'audit'])
      expect(await must(`systemctl stop muster-agent; ${PROCESSES} || :`)).toBe('')
    },
  },
}
