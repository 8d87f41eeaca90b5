import type { GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import { runTool, tryTool } from './host.ts'

/**
 * Lets machines reach the gateway's programs, if the image has firewalld or ufw. Who else can is up to the cloud's firewall.
 * Forwarded packets do not pass these rules: see `runForwarder`.
 */
export async function openHostFirewall({ ports }: GatewaySetup): Promise<void> {
  const names = [ports.agent, ports.mesh, ports.coordinator].map((port) => `${port}/tcp`)
  const hint = "Repair the image's firewall, or choose another image."
  if ((await tryTool(['firewall-cmd', '--state'])).exitCode === 0) {
    // Both configurations are changed, because a reload would drop the rules of others.
    for (const scope of [[], ['--permanent']])
      await runTool(['firewall-cmd', ...scope, ...names.map((name) => `--add-port=${name}`)], hint)
  }
  if ((await tryTool(['grep', '-Eiq', '^ENABLED=.?yes', '/etc/ufw/ufw.conf'])).exitCode === 0)
    for (const name of names) await runTool(['ufw', 'allow', name], hint)
}
