import { join } from 'node:path'
import { type Container, nspawnMaker } from '../machines/nspawn-machine.ts'
import { createSite, type Site } from '../machines/site.ts'
import { previousRelease } from '../releases/previous-release.ts'
import type { RigDefinition } from '../scenario/scenario.ts'
import { until } from '../until.ts'

/** A coordinator, a CLI and a stock machine with the agent, all of the previous release. */
export interface PairedRig {
  readonly site: Site
  readonly machine: Container
  /** Runs a script as root on the machine. @returns its trimmed output @throws if it fails */
  must(script: string): Promise<string>
}

/** The machine's channel, which starts empty. The default one has the current agent already. */
export const CHANNEL = 'next'

export const PAIRED_RIG: RigDefinition<PairedRig> = {
  needs: ['nspawn-machines', 'lab'],
  async start(stack) {
    const { programs } = await previousRelease()
    const site = stack.adopt(await createSite(nspawnMaker, programs), (created) => created.remove())
    const machine = await site.machine({
      name: 'desktop',
      variant: 'stock',
      release: 'trixie',
      binds: { '/opt/muster-agent': join(programs, 'muster-agent') },
      files: { '/root/release.keys': `${site.releases.publicKey}\n` },
    })
    const must = async (script: string) => {
      const { code, stdout, stderr } = await machine.run(`set -e\n${script}`)
      if (code !== 0) throw new Error(`${script} ended with ${code}:\n${stdout}${stderr}`)
      return stdout.trim()
    }
    await machine.start()
    await until('the machine to boot', () => must('systemctl is-active multi-user.target').catch(() => undefined))
    // Without an owner who can log in, leaving a context would keep its administrators.
    await must(`mkdir -p -m 700 /root/.ssh; echo ssh-ed25519 AAAAowner >/root/.ssh/authorized_keys2
      /opt/muster-agent install --coordinator ${site.coordinator.url} --release-key /root/release.keys
      echo 'update_channel = ${CHANNEL}' >>/etc/muster/agent.conf
      systemctl daemon-reload; systemctl start muster-agent`)
    return { site, machine, must }
  },
  diagnose: ({ must }) => must('muster-agent status || :; journalctl --unit=muster-agent --lines=60').catch(String),
  shell: () => 'nsenter --all --root --wd --target PID, with the PID of its systemd',
}
