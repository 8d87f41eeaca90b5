import { Secret } from '@muster/protocol/secret.ts'
import type { Resource, ScriptResource } from './resource.ts'

/** The `effect` of a boot script's file. */
export const RUNS_AT_BOOT = 'runs at every boot'

/** cloud-init gives boot commands this variable. */
const SET_INSTANCE_ID = 'export INSTANCE_ID="$(cat /var/lib/cloud/data/instance-id 2>/dev/null)"\n'

/**
 * Returns the resources that run scripts now and at every later boot. A systemd unit runs them then, so that they depend
 * on neither the agent nor the coordinator. As with cloud-init, the network is up, and nobody can log in yet.
 */
export function planBootScripts(name: 'boothook' | 'bootcmd', scripts: readonly ScriptResource[]): readonly Resource[] {
  const [first] = scripts
  if (first === undefined) return []
  const pathOf = (script: ScriptResource) => `/etc/muster/${script.name}.sh`
  const own = scripts.flatMap((script): readonly Resource[] => {
    const text = new Secret(script.text.reveal().replace(/^#!.*\b(?:ba|da)?sh\b.*\n/, (line) => line + SET_INSTANCE_ID))
    const file = { kind: 'file', origin: script.origin, stage: 'early', owner: {}, mode: 0o700 } as const
    return [
      { ...script, text },
      { ...file, path: pathOf(script), content: text, effect: RUNS_AT_BOOT },
    ]
  })
  const order = `Before=systemd-user-sessions.service muster-agent.service${name === 'boothook' ? ' muster-bootcmd.service' : ''}`
  return [...own, ...planBootUnit(name, order, scripts.map(pathOf), first)]
}

/** Whether a script is written to run at every boot, so that it is safe to repeat. */
export function isBootScript({ name, phase }: ScriptResource): boolean {
  return name !== undefined && (phase === 'before' || name.includes('/per-boot/'))
}

/** Plans a unit that runs programs at every boot. One that fails does not stop the others. */
export function planBootUnit(
  name: string,
  settings: string,
  programs: readonly string[],
  { origin, timeoutSeconds }: ScriptResource,
): readonly Resource[] {
  const unit = `muster-${name}.service`
  const path = `/etc/systemd/system/${unit}`
  const text = `[Unit]
Description=Boot commands of this machine's Muster context
Wants=network-online.target
After=network-online.target cloud-init.service cloud-init-network.service
${settings}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'for program; do "$$program"; done' sh ${programs.map((one) => JSON.stringify(one).replace(/[%$]/g, '$&$&')).join(' ')}
TimeoutStartSec=${timeoutSeconds}
KillMode=process

[Install]
WantedBy=multi-user.target
`
  const common = { origin, stage: 'early' } as const
  return [
    { ...common, kind: 'file', path, content: new TextEncoder().encode(text), mode: 0o644, owner: {} },
    { ...common, kind: 'link', path: `/etc/systemd/system/multi-user.target.wants/${unit}`, target: path },
  ]
}
