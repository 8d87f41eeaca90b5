import { BLOCK_PORTS } from '@muster/clouds/cloud/port-blocks.ts'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { CONTROL_GATEWAY } from '../clouds/lxd/networks.ts'
import { shareHomeFolder } from '../cluster/shared-folder.ts'
import { HOOK_TIMEOUT_MS, keepIfRequested } from '../real-work/cases.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { isVariant } from '../run/variant.ts'
import { until } from '../until.ts'
import { useJumpHost } from './jump-host.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { type Site, startSite } from './site.ts'

/* A site that passes only ssh, through a jump host, and whose images come with firewalls. */

const [NEAR_PORT, FAR_PORT] = [22_000, 23_000]
const LONG = { timeoutMs: 180_000, everyMs: 2000 }
const WITH_UFW = {
  installed: ['ufw', 'fail2ban', 'python3-systemd'],
  atFirstBoot: 'ufw limit 22/tcp; ufw --force enable',
  isActive: 'ufw status | grep LIMIT && fail2ban-client status sshd',
}
const WITH_FIREWALLD = {
  installed: ['docker.io', 'firewalld'],
  atFirstBoot: 'sysctl net.ipv4.ip_forward=0',
  isActive: 'firewall-cmd --state && systemctl is-active docker',
}
const image = isVariant('firewalld') ? WITH_FIREWALLD : WITH_UFW

describe(`a site with ${image.installed.join(', ')}`, { tags: ['lxd-clouds'], timeout: 420_000 }, () => {
  const stack = new AsyncDisposableStack()
  let site: Site
  let laptop: Laptop
  let gateway = ''
  const inCloud = (command: string, ...args: string[]) => site.lxc([command, '--project', 'cloud-a', ...args])
  const onGateway = (script: string) => inCloud('exec', gateway, '--', 'sh', '-ec', script)
  const failure = async (command: string) => {
    const { code, stderr } = await laptop.start(command).ended
    expect(code, command).not.toBe(0)
    return stderr
  }
  /** The first hop alone, as a user would make it by hand. */
  const hop = (options: string, command = '', key = 'id_ed25519') =>
    `timeout 30 ssh -F /dev/null -oProxyCommand='ssh -W %h:%p jump' -oBatchMode=yes -oStrictHostKeyChecking=accept-new -i .ssh/${key} -p ${NEAR_PORT} ${options} muster-ssh@${CONTROL_GATEWAY} ${command} </dev/null`
  const openPorts = () => {
    const probe = `timeout 1 bash -c ": </dev/tcp/${CONTROL_GATEWAY}/$port" 2>/dev/null && echo $port`
    const script = `for port in $(seq ${NEAR_PORT} ${NEAR_PORT + BLOCK_PORTS - 1}); do ${probe} & done; wait`
    return inNamespace(site.control.namespace, script).trim().split('\n').map(Number)
  }

  beforeAll(async () => {
    site = stack.use(await startSite([], image.installed))
    const vendorData = `#cloud-config\nbootcmd: [[cloud-init-per, once, site, sh, -c, "${image.atFirstBoot}"]]`
    for (const { name } of site.clouds)
      await site.lxc(['profile', 'set', '--project', name, 'default', `cloud-init.vendor-data=${vendorData}`])
    await shareHomeFolder(site)
    laptop = stack.use(await createLaptop(site))
    await laptop.install()
    await useJumpHost(stack, site, laptop, [NEAR_PORT, FAR_PORT])
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)
  beforeEach(({ skip, task }) => skip(gateway === '' && !task.name.startsWith('up'), 'there is no cluster'))

  test('up, status and run work through the jump host, and only ssh is open', async () => {
    await laptop.run(`muster up --cloud cloud-a --set host_port=${NEAR_PORT} --home mounted --yes`)
    gateway =
      (await inCloud('list', '--format=csv', '--columns=nP')).match(/^([^,\n]+),"default\nmuster-gw/m)?.[1] ?? ''
    await onGateway(`${image.isActive}; iptables -S FORWARD | grep -x -e '-P FORWARD DROP'`)
    expect(await laptop.run('muster status')).toMatch(/^connect +ssh lab$/m)
    expect(await laptop.run("mkdir work; cd work; muster run -- sh -c 'hostname >out'; cat out")).toBe(
      'worker-cloud-a-0',
    )
    expect(openPorts()).toEqual([NEAR_PORT])
  })

  test("a user's key gets nothing else from the gateway, and her attempts are logged", async () => {
    expect(await laptop.run(hop('', 'head-0.lab'))).toMatch(/^SSH-2\.0-/)
    for (const command of ['', 'id', "'head-0.lab; id'", 'head-0.other', '169.254.169.254'])
      expect(await failure(hop('', command))).toContain('only leads to the head')
    expect(await failure(hop('', 'worker-cloud-a-0.lab'))).toContain('is not running')
    await failure(hop('-s', 'sftp'))
    expect(await failure(hop('-W 127.0.0.1:8080'))).toContain('administratively prohibited')
    expect(await failure(hop('-N -oExitOnForwardFailure=yes -R 9000:localhost:9'))).toContain('forwarding failed')
    expect(await failure(hop('-l root', 'id'))).toContain('Permission denied')
    expect(await onGateway('journalctl -t muster-bastion')).toMatch(/ada@lab from \S+ refused "id"/)
  })

  test('failures at the gateway and at the head lock nobody out, even from the same address', async () => {
    await laptop.run(`for attempt in $(seq 12); do
      ${hop('-l stranger', 'id', 'old/key1')} || true
      ${hop('', 'head-0.lab')}
      ssh -oBatchMode=yes stranger@lab true || true
    done`)
    expect(await laptop.run('ssh lab hostname')).toBe('head-0')
  })

  test('errors name the hop that has failed', async () => {
    const without = (key: string, command: string) =>
      failure(`mv .ssh/${key} hidden; trap 'mv hidden .ssh/${key}' EXIT; ${command}`)
    for (const command of ['muster jobs', 'muster cloud list'])
      expect(await without('old/jump', command)).toMatch(/jump host.*Permission denied/s)
    expect(await without('id_ed25519', 'muster jobs')).toContain('The gateway of lab does not accept your key')
    await laptop.run("sed -i '1i Host lab\\n  User bob\\nMatch all' .ssh/config")
    const overridden = await failure('muster jobs').finally(() => laptop.run('sed -i 1,3d .ssh/config'))
    expect(overridden).toContain("Move Muster's Include line")
    await laptop.run('muster jobs')
  })

  test('a second cloud gets its ports, and they are in the plan', async () => {
    const output = await laptop.run(`muster up --add-cloud cloud-b --set host_port=${FAR_PORT} --yes 2>&1`)
    expect(output).toContain('opens ports for other clouds')
    // ssh, the coordinator, two mesh nodes on the gateway, and the one on the head.
    expect(openPorts()).toHaveLength(5)
    expect(await failure('muster up --no-open-ports --yes')).toContain('needs its ports')
  })

  test('after a reboot, logins work without the cloud agent, and jobs run in the second cloud', async () => {
    await onGateway('systemctl disable muster-cloud-agent')
    await inCloud('restart', gateway)
    expect(await until('a login', () => laptop.run('ssh lab hostname').catch(() => undefined), LONG)).toBe('head-0')
    await onGateway('systemctl enable --now muster-cloud-agent')
    const script =
      '#SBATCH --constraint=cloud-b\nhostname; timeout 60 bash -c "head -c 3 </dev/tcp/worker-cloud-a-0/22"'
    expect(await laptop.run(`cd work; echo '${script}' >far.sh; muster run -- sh far.sh`)).toBe('worker-cloud-b-0\nSSH')
  })
})
