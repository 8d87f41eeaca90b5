import assert from 'node:assert/strict'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { AGENT_VERSION } from '@muster/vm-agent/machine/agent-version.ts'
import { NEWER_VERSION } from '../../packaging/newer-version.ts'
import { logIn, type Shell } from '../log-in.ts'
import type { Machine } from '../machine.ts'
import { ROOT, ROOT_CLOUD_CONFIG } from '../root-login.ts'
import { startBaked } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** A separate channel, because other machines in the site follow the default one. */
const CHANNEL = 'next'
const BROKEN_VERSION = '99.1.0'
/** A program that passes the version check and the self-test, and then fails to run. */
const BROKEN = `#!/bin/sh
case $1 in --version) echo ${BROKEN_VERSION} ;; self-test) ;; *) exit 1 ;; esac
`
/** Lists the agent's processes, including any that supervise a trial update. */
const PROCESSES = "pgrep -f '/muster-agent run'"
/** Maximum number of polls, 0.2 s apart. It is generous because machines may be busy. */
const MAX_POLLS = 600

/** Updates the image's executable to newer versions, both working and broken. */
export const selfUpdate: MachineCase = {
  key: 'h',
  title: 'a machine updates to a newer signed version, and keeps it after a broken update and a reboot',
  async run(site, report) {
    const newer = cachedBuild({ version: NEWER_VERSION })
    const machine = await startBaked(site, {
      name: 'h',
      seed: { instanceId: 'instance-h', userData: ROOT_CLOUD_CONFIG },
      files: {
        '/etc/muster/agent.conf': `coordinator = ${site.coordinator.url}\nupdate_channel = ${CHANNEL}\n`,
        '/etc/muster/release.keys': `${site.releases.publicKey}\n`,
      },
    })
    const pin = await machine.console().pin()
    const shell = await logInAsRoot(machine)
    await expectAgent(shell, AGENT_VERSION, '/usr/lib/muster/muster-agent')
    await site.releases.publish({ channel: CHANNEL, version: NEWER_VERSION, file: (await newer).file })
    assert.match(
      await shell.run('muster-agent update'),
      new RegExp(`^${NEWER_VERSION} is running and confirmed\\.$`, 'm'),
    )
    await expectAgent(shell, NEWER_VERSION)
    await shell.logOut()
    const later = await machine.console().pin(pin)
    report('the newer version is confirmed, and shows a PIN')

    const again = await logInAsRoot(machine)
    await site.releases.publishScript({ channel: CHANNEL, version: BROKEN_VERSION, script: BROKEN })
    await expectTakenBack(again)
    await again.logOut()
    await machine.console().expect(new RegExp(`\\* Version ${BROKEN_VERSION} was tried and rolled back`))
    await machine.console().pin(later)
    report('the broken version was rolled back, and the console reports it')

    await machine.shutDown()
    await machine.start()
    await machine.console().pin()
    const last = await logInAsRoot(machine)
    await expectAgent(last, NEWER_VERSION)
    const shown = [pin, later].map((one) => `-e ${one}`).join(' ')
    assert.equal(await last.run(`journalctl -u muster-agent | grep -c ${shown} || true`), '0')
    await last.run('systemctl stop muster-agent')
    assert.equal(await last.run(`${PROCESSES} || true`), '')
    report('after a reboot the newer version runs, and can be stopped')
  },
}

async function logInAsRoot(machine: Machine): Promise<Shell> {
  const shell = await logIn(machine.console(), ROOT.name, ROOT.password)
  await shell.run('cloud-init status --wait || true')
  return shell
}

/**
 * Checks that the agent is ready and is its service's only process, and that the image's original executable is
 * unchanged.
 */
async function expectAgent(shell: Shell, version: string, program?: string): Promise<void> {
  const main = '$(systemctl show -P MainPID muster-agent)'
  // Check both together, because the previous process may still be running during a rollback.
  const isAlone = `[ "$(${PROCESSES})" = "${main}" ]`
  const isReady = '[ "$(systemctl show -P StatusText muster-agent)" = "not paired, a PIN is on the console" ]'
  await waitFor(shell, `${isAlone} && ${isReady}`)
  assert.equal(await shell.run('systemctl is-active muster-agent'), 'active')
  assert.equal(await shell.run('muster-agent --version'), version)
  const runs = await shell.run(`readlink /proc/${main}/exe`)
  if (program === undefined) assert.match(runs, new RegExp(`^/var/lib/muster/versions/${version}-[0-9a-f]{12}/`))
  else assert.equal(runs, program)
  assert.equal(await shell.run('/usr/lib/muster/muster-agent --version'), AGENT_VERSION)
  assert.match(await shell.run('muster-agent verify || true'), / 2 differences\.$/)
}

/** Checks that the broken version is tried, rolled back, reported, and not tried again. */
async function expectTakenBack(shell: Shell): Promise<void> {
  const tried = await shell.run('muster-agent update || echo "it ended with $?"')
  assert.match(tried, new RegExp(`^${BROKEN_VERSION} was tried and rolled back: it crashed\\.\\nit ended with 1$`, 'm'))
  await expectAgent(shell, NEWER_VERSION)
  assert.match(await shell.run('muster-agent status'), new RegExp(`^update: +${BROKEN_VERSION} .*it crashed`, 'm'))
  const restarts = await shell.run('systemctl show -P NRestarts muster-agent')
  assert.match(
    await shell.run('muster-agent update || true'),
    new RegExp(`^${BROKEN_VERSION} is available but was rejected: `, 'm'),
  )
  assert.equal(await shell.run('systemctl show -P NRestarts muster-agent'), restarts)
  assert.equal(await shell.run(`ls /var/lib/muster/versions | grep -c ${BROKEN_VERSION} || true`), '0')
}

async function waitFor(shell: Shell, condition: string): Promise<void> {
  const pollScript = `for look in $(seq ${MAX_POLLS}); do if ${condition}; then echo so it is; break; fi; sleep 0.2; done`
  assert.equal(await shell.run(pollScript), 'so it is', condition)
}
