import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { findSshPorts } from './ssh-ports.ts'
import { type StockMachine, startStockMachine } from './stock-machine.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 })

interface Report {
  readonly summary: { readonly outcome: string }
  readonly notDone: readonly { readonly address: string; readonly reason: string }[]
}

/** The `[Service]` sections of units, by name. Those that start with `bad` do not keep running. */
const UNITS = {
  'bad-missing': 'ExecStart=/usr/bin/env jupyter\nRestart=on-failure',
  'bad-late': 'ExecStart=/bin/sh -c "sleep 3; exit 1"',
  'bad-loop': 'ExecStart=/bin/sh -c "sleep 1; exit 2"\nRestart=always\nRestartSec=2',
  'bad-quiet': 'ExecStart=/bin/true',
  'bad-condition': 'ExecStart=/bin/sleep infinity\n[Unit]\nConditionPathExists=/nowhere',
  'good-daemon': 'ExecStart=/bin/sleep infinity',
  'good-once': 'Type=oneshot\nExecStart=/bin/true',
  'good-second-try': 'ExecStart=/bin/sh -c "mkdir /run/tried && exit 1; sleep infinity"\nRestart=on-failure',
}

describe('"applied" means that it works, on a stock Debian', { tags: ['nspawn-machines'] }, () => {
  let stock: StockMachine
  beforeAll(async () => {
    stock = await startStockMachine({ packages: ['nginx-light', 'jq'] })
  })
  afterAll(() => stock?.remove())

  async function apply(context: string) {
    const { code, stdout } = await stock.apply(context, '--json', '--rerun')
    const { summary, notDone } = JSON.parse(stdout) as Report
    const reasons = Object.fromEntries(notDone.map(({ address, reason }) => [address, reason]))
    return { code, outcome: summary.outcome, reasons }
  }

  test('a service that does not keep running makes every apply partial, until it is fixed', async () => {
    for (const [name, text] of Object.entries(UNITS)) {
      const stdin = `[Service]\n${text}\n[Install]\nWantedBy=multi-user.target\n`
      await stock.run(`cat > /etc/systemd/system/${name}.service`, { stdin })
    }
    const context = `[cernvm]\nservices=${Object.keys(UNITS).join(',')},bad-absent\n`
    const reasons = {
      'service:bad-absent': expect.stringContaining('is not installed'),
      'service:bad-missing': expect.stringContaining('exited with code 127'),
      'service:bad-late': expect.stringContaining('exited with code 1'),
      'service:bad-loop': expect.stringContaining('keeps restarting: it exited with code 2'),
      'service:bad-quiet': expect.stringContaining('it has exited'),
      'service:bad-condition': expect.stringContaining('a condition in its unit file'),
    }
    expect(await apply(context)).toEqual({ code: 3, outcome: 'partial', reasons })
    await stock.must('sed -i "s/env jupyter/sleep infinity/" /etc/systemd/system/bad-missing.service')
    const { 'service:bad-missing': _, ...rest } = reasons
    expect(await apply(context)).toEqual({ code: 3, outcome: 'partial', reasons: rest })
  })

  test('an account whose shell is missing makes the apply partial, unless a command installs the shell', async () => {
    const context = '#cloud-config\nusers: [{name: eve, shell: /bin/zsh}]\n'
    expect(await apply(context)).toMatchObject({
      code: 3,
      reasons: { 'user:eve': expect.stringContaining('/bin/zsh') },
    })
    expect(await apply(`${context}runcmd: [ln -s bash /bin/zsh]\n`)).toMatchObject({ code: 0 })
  })

  test('with consent, a failed script runs again until it succeeds, and then no more', async () => {
    const context = '#!/bin/sh\necho >> /root/runs\ntest "$(wc -l < /root/runs)" = 2\n'
    expect(await apply(context)).toMatchObject({ code: 3, outcome: 'partial' })
    expect(await stock.must('muster-agent status')).toMatch(
      /partly applied at .*\nnot done: +script after everything else: .*code 1/,
    )
    expect(await apply(context)).toEqual({ code: 0, outcome: 'applied', reasons: {} })
    expect(await apply(context)).toEqual({ code: 0, outcome: 'unchanged', reasons: {} })
  })

  test('checks decide the outcome, and the result ends with the usage', async () => {
    const context = [
      '[checks]\nssh = tcp:22\nflag = command: touch /root/checked; test -e /root/flag\nflag.timeout = 1\nflag.hint = Raise it.',
      '[usage]\nlogin = ssh root@{{self.address}}\nlogin.help = Log in\n',
    ].join('\n')
    const preview = await stock.apply(context, '--dry-run')
    expect(preview.stdout).toContain('? check flag: "touch /root/checked; test -e /root/flag" succeeds as root')
    await stock.must('test ! -e /root/checked')
    const failed = await stock.apply(context)
    expect(failed).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/\[check-failed\]\nhint: Raise it\.\nPartly applied/),
    })
    await stock.must('touch /root/flag')
    const passed = await stock.apply(context)
    expect(passed).toMatchObject({ code: 0, stdout: expect.stringContaining('passed: check ssh') })
    expect(passed.stdout).toMatch(/How to use it:\n {2}Log in\n {4}ssh root@10\.77\.1\.\d+\n$/)
  })

  test('a configured daemon of a package must run, also after an undo that returns to it', async () => {
    const site = (text: string) =>
      `#cloud-config\npackages: [nginx-light]\nwrite_files:\n  - {path: /etc/nginx/conf.d/site.conf, content: '${text}'}\n`
    const reasons = { 'daemon:nginx.service': expect.stringContaining('is not running') }
    expect(await apply(site('server { lisen 81; }'))).toEqual({ code: 3, outcome: 'partial', reasons })
    expect(await apply(site('server { lisen 81; }'))).toEqual({ code: 3, outcome: 'partial', reasons })
    expect(await apply(site('server { listen 81; }'))).toEqual({ code: 0, outcome: 'applied', reasons: {} })
    await stock.must('bash -c ": < /dev/tcp/127.0.0.1/81"')
    expect(await apply('#cloud-config\npackages: [jq]\n')).toMatchObject({ code: 0 })
    await stock.must('! systemctl is-active nginx')
    await stock.must('muster-agent rollback')
    await stock.must('bash -c ": < /dev/tcp/127.0.0.1/81"')
  })

  test('a configured daemon with a unit from the context must not fail, unlike jobs and earlier failures', async () => {
    const broken = '[Service]\nExecStart=/bin/false\n'
    await stock.run('cat > /etc/systemd/system/old.service && systemctl start old', { stdin: broken })
    const units = {
      app: '[Service]\nExecStart=/usr/local/bin/app infinity\n',
      job: `${broken}Type=oneshot\n`,
      unmet: `${broken}[Unit]\nConditionPathExists=/nowhere\n`,
      old: broken,
    }
    const files = Object.entries(units).map(([name, content]) => ({
      path: `/etc/systemd/system/${name}.service`,
      content,
    }))
    const runcmd = ['systemctl daemon-reload', 'systemctl start job unmet', 'systemctl start app']
    const context = `#cloud-config\nwrite_files: ${JSON.stringify(files)}\nruncmd: ${JSON.stringify(runcmd)}\n`
    const reasons = { 'daemon:app.service': expect.stringContaining('exited with code 203') }
    expect(await apply(context)).toEqual({ code: 3, outcome: 'partial', reasons })
    await stock.must('ln -s /bin/sleep /usr/local/bin/app')
    expect(await apply(context)).toEqual({ code: 0, outcome: 'applied', reasons: {} })
    await stock.must('systemctl is-active app')
    expect(await apply(context)).toEqual({ code: 0, outcome: 'unchanged', reasons: {} })
  })

  test('after a rollback, a service runs with its restored configuration', async () => {
    // Records the configuration that each start of sshd finds. systemd has not been told about this drop-in.
    const stdin = '[Service]\nExecStartPre=/bin/sh -c "sshd -T > /run/started-with"\n'
    const folder = '/etc/systemd/system/ssh.service.d'
    await stock.run(`mkdir -p ${folder} && cat > ${folder}/note.conf`, { stdin })
    const path = '/etc/ssh/sshd_config.d/10-site.conf'
    const context = `#cloud-config\nwrite_files: [{ path: ${path}, content: PermitRootLogin yes }]\n`
    expect(await apply(context)).toMatchObject({ code: 0 })
    expect(await stock.must('grep ^permitroot /run/started-with')).toBe('permitrootlogin yes')
    await stock.must('muster-agent rollback')
    expect(await stock.must('grep ^permitroot /run/started-with')).toMatch(/-password$/)
  })
})

describe('leaving a context keeps sshd hardened, and a way in', { tags: ['nspawn-machines'] }, () => {
  let stock: StockMachine
  let key: string
  beforeAll(async () => {
    stock = await startStockMachine({ release: 'trixie', packages: ['libpam-oath'] })
    key = await stock.must(`rm /root/.ssh/authorized_keys2; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
      printf 'PerSourcePenalties no\\nPasswordAuthentication yes\\n' > /etc/ssh/sshd_config.d/60-site.conf
      rm -f /etc/ssh/sshd_config.d/50-cloud-init.conf; systemctl restart ssh; cat /root/.ssh/id_ed25519.pub`)
  })
  afterAll(() => stock?.remove())

  const ssh = 'ssh -nq -o StrictHostKeyChecking=no -o BatchMode=yes'
  const administrators = () =>
    stock.must(`for user in root ada bob eve; do ${ssh} $user@127.0.0.1 sudo -n echo $user; done; true`)
  const methods = () => stock.must(`${ssh} -v nobody@127.0.0.1 2>&1 | sed -n 's/.*can continue: //p' | head -n 1`)
  const settings = () => stock.must('sshd -T | sort')
  const admin = (name: string) => ({ name, sudo: 'ALL=(ALL) NOPASSWD:ALL', ssh_authorized_keys: [key] })
  async function switchTo(name: string, config: object): Promise<string> {
    await stock.run(`cat > /root/${name}`, { stdin: `#cloud-config\n${JSON.stringify(config)}\n` })
    return stock.must(`muster-agent apply --no-rerun /root/${name} 2>&1`)
  }

  test('after the undo of the first apply, and until another administrator arrives', async () => {
    const content = 'AllowUsers ada eve\nCiphers aes256-ctr\nPermitTunnel yes\n'
    const lab = {
      users: [admin('ada'), { name: 'eve', ssh_authorized_keys: [key] }],
      ssh_pwauth: false,
      write_files: [{ path: '/etc/ssh/sshd_config.d/lab.conf', content }],
      runcmd: ["sed -i 's/^#PermitRootLogin.*/PermitRootLogin no/' /etc/ssh/sshd_config", 'systemctl restart ssh'],
    }
    await switchTo('lab', lab)
    const hardened = await settings()
    const plan = await stock.must('muster-agent rollback --dry-run 2>&1 || true')
    expect.soft(plan).toMatch(/nobody but ada could administer.*sshd's hardening: .*PermitRootLogin no/s)
    await stock.must('muster-agent rollback')
    expect(await settings()).toBe(hardened.replace('permittunnel yes', 'permittunnel no'))
    expect([await administrators(), await methods()]).toEqual(['ada', 'publickey'])
    await stock.must(`! ${ssh} eve@127.0.0.1 true`)

    await switchTo('lab', lab)
    expect([await settings(), await stock.must('ls /etc/ssh/sshd_config.d')]).toEqual([
      hardened,
      expect.not.stringContaining('kept'),
    ])
    await switchTo('course', { users: [admin('bob')], ssh_pwauth: true })
    expect([await administrators(), await methods()]).toEqual(['bob', 'publickey,password'])
    await switchTo('other', { timezone: 'UTC' })
    expect([await administrators(), await methods()]).toEqual(['bob', 'publickey'])
  })

  test('with a login from a script, whose edited crontab returns', async () => {
    const runcmd = [
      'useradd -m zoe; mkdir /home/zoe/.ssh',
      `echo ${key} > /home/zoe/.ssh/authorized_keys`,
      'echo "zoe ALL=(ALL) NOPASSWD:ALL" > /etc/sudoers.d/zoe',
      'mkdir -p /etc/cron.d; echo "0 1 * * * root true" > /etc/cron.d/job',
      'echo AllowUsers zoe > /etc/ssh/sshd_config.d/zoe.conf; systemctl restart ssh',
    ]
    await switchTo('scripted', { runcmd })
    await stock.must('sed -i s/1/2/ /etc/cron.d/job')
    await switchTo('other', { timezone: 'UTC' })
    expect(await administrators()).toBe('')
    await stock.must(`${ssh} zoe@127.0.0.1 sudo -n test ! -e /etc/cron.d/job`)
    await stock.must('muster-agent rollback')
    expect(await stock.must('cat /etc/cron.d/job')).toBe('0 2 * * * root true')
  })

  test('but an update withdraws the last key', async () => {
    await switchTo('course', { users: [admin('bob')] })
    expect(await administrators()).toBe('bob')
    await switchTo('course', { users: [{ ...admin('bob'), ssh_authorized_keys: [] }] })
    expect(await administrators()).toBe('')
  })

  test('with a second factor and the restrictions of a Match block', async () => {
    const content = `AllowUsers ada eve
      AuthenticationMethods publickey,keyboard-interactive
      KbdInteractiveAuthentication yes
      Match User eve
      ForceCommand echo "confined # here"
      AuthenticationMethods publickey
      PermitTunnel yes\n`
    const pam = 'auth required pam_oath.so usersfile=/etc/users.oath window=5\n@include common-account\n'
    await switchTo('strict', {
      users: [admin('ada'), { name: 'eve', ssh_authorized_keys: [key] }],
      packages: ['libpam-oath'],
      write_files: [
        { path: '/etc/ssh/sshd_config.d/strict.conf', content },
        { path: '/etc/pam.d/sshd', content: pam },
        // The secret of RFC 4226's test values, the first of which is 755224.
        {
          path: '/etc/users.oath',
          content: `HOTP ada - ${Buffer.from('12345678901234567890').toString('hex')}\n`,
          permissions: '0600',
        },
      ],
    })
    expect(await administrators()).toBe('confined # here')
    const plan = await switchTo('other', { users: [{ name: 'eve', ssh_authorized_keys: [key] }] })
    expect.soft(plan).toMatch(/nobody but ada could administer/)
    expect(await administrators()).toBe('confined # here')
    const forEve = await stock.must("sshd -T -C user=eve | grep -E '^(forcecommand|permittunnel)'")
    expect(forEve).toBe('forcecommand echo "confined # here"\npermittunnel no')
    const withCode = `printf '#!/bin/sh\necho 755224' >/root/code; chmod +x /root/code
      SSH_ASKPASS=/root/code SSH_ASKPASS_REQUIRE=force ssh -nq ada@127.0.0.1 sudo -n echo ada`
    expect(await stock.must(withCode)).toBe('ada')
  })

  test("without a script's second factor that nobody has, but with the members of a confined group", async () => {
    await using fresh = await stock.addMachine('fresh')
    await fresh.must(`ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; useradd -m sam; mkdir /home/sam/.ssh
      tee /root/.ssh/authorized_keys /home/sam/.ssh/authorized_keys </root/.ssh/id_ed25519.pub; cp /etc/pam.d/sshd /root/pam`)
    const content = `PerSourcePenalties no
      AuthenticationMethods publickey,keyboard-interactive
      KbdInteractiveAuthentication yes
      Match Group jail
      ForceCommand echo confined\n`
    const context = (members: string[]) =>
      `#cloud-config\n${JSON.stringify({
        groups: [{ jail: members }],
        write_files: [{ path: '/etc/ssh/sshd_config.d/strict.conf', content }],
        runcmd: ['echo auth required pam_oath.so usersfile=/etc/users.oath >>/etc/pam.d/sshd'],
      })}`
    const logins = () => fresh.must(`for user in root sam; do ${ssh} $user@127.0.0.1 echo $user; done; true`)
    await fresh.apply(context(['sam']))
    expect(await logins()).toBe('')
    expect(await fresh.must('muster-agent rollback 2>&1; cmp /etc/pam.d/sshd /root/pam')).toContain(
      "PAM's second factor",
    )
    expect(await logins()).toBe('root\nconfined')
    for (const members of [['sam'], []]) await fresh.apply(context(members), '--no-rerun')
    expect(await fresh.must('id -nG sam')).toBe('sam')
  })
})

describe('undo reverses no half of a change', { tags: ['nspawn-machines'] }, () => {
  let stock: StockMachine
  beforeAll(async () => {
    stock = await startStockMachine({
      release: 'trixie',
      packages: ['nginx-light', 'ufw', 'nftables', 'redis-server', 'bind9'],
    })
    await stock.must('echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/fast')
  })
  afterAll(() => stock?.remove())

  async function mustApply(text: string): Promise<string> {
    const { code, stdout, stderr } = await stock.apply(`#cloud-config\n${text}`, '--rerun')
    expect(code, stdout + stderr).toBe(0)
    return stdout + stderr
  }
  const nginx = () => stock.must('systemctl is-active nginx; systemctl is-enabled nginx; true')

  test('a canceled apply keeps its packages and stops their daemons, which return without the network', async () => {
    const stdin = '#cloud-config\npackages: [nginx-light, ufw]\nruncmd: ["kill $(cat /run/applying); sleep 600"]\n'
    const { stdout } = await stock.run('echo $$ > /run/applying; exec muster-agent apply -', { stdin })
    expect.soft([stdout, await nginx()]).toEqual([expect.stringContaining('stay installed'), 'inactive\ndisabled'])
    await stock.mirror.stop()
    await mustApply('packages: [nginx-light, ufw]\n')
    expect(await nginx()).toBe('active\nenabled')
  })

  test('ssh answers after the undo of a context that moved it behind a firewall', async () => {
    await mustApply(`write_files: [{ path: /etc/ssh/sshd_config.d/hardening.conf, content: Port 2222 }]
runcmd: [ufw allow 2222, ufw --force enable]\n`)
    expect.soft(await nginx()).toBe('inactive\ndisabled')
    expect.soft(await findSshPorts(stock)).toEqual([2222])
    const plan = await stock.must('muster-agent rollback --dry-run || true')
    expect.soft(plan).toMatch(/ssh answers on port 22, .*ufw stays on/s)
    await stock.must('muster-agent rollback')
    expect([await findSshPorts(stock), await nginx()]).toEqual([[22], 'active\nenabled'])
    expect(await stock.must('ufw status')).toContain('Status: active')
  })

  test('ssh answers after leaving a context that has shut it out, but not if its owner has', async () => {
    const leave = async (name: string) => {
      await stock.run(`cat >/root/${name}`, { stdin: `#cloud-config\nwrite_files: [{ path: /srv/${name} }]\n` })
      return await stock.must(`muster-agent apply /root/${name}`)
    }
    expect(await mustApply('runcmd: [ufw delete allow 22/tcp]\n')).toContain('[ssh-blocked]')
    expect(await findSshPorts(stock)).toEqual([])
    expect(await leave('first')).toContain('port 22 is opened in ufw')
    expect(await findSshPorts(stock)).toEqual([22])
    await stock.must('ufw delete allow 22/tcp')
    await leave('second')
    expect(await findSshPorts(stock)).toEqual([])
    await stock.must('ufw allow 22/tcp')
  })

  test('returning restores a password, an edited unit and the firewall as they were', async () => {
    const context = `users: [{ name: ada, plain_text_passwd: initial, lock_passwd: false }]
write_files:
  - { path: /etc/ssh/sshd_config.d/hardening.conf, content: Port 2222 }
  - { path: /etc/systemd/system/job.service, content: "[Service]\\nExecStart=/bin/true\\n" }\n`
    const state = () => stock.must('grep ^ada: /etc/shadow; cat /etc/systemd/system/job.service; ufw show added')
    await mustApply(context)
    await stock.must('echo ada:hers | chpasswd; echo Nice=5 >> /etc/systemd/system/job.service')
    const before = await state()
    expect.soft(before).not.toContain('allow 22/tcp')
    // The name of a file identifies its context, so this is a switch and not an update.
    await stock.run('cat > /root/other.yaml', { stdin: '#cloud-config\nwrite_files: [{ path: /srv/other }]\n' })
    await stock.must('muster-agent apply /root/other.yaml')
    expect.soft(await stock.must('ufw show added')).toContain('allow 22/tcp')
    await stock.must('muster-agent rollback')
    expect([await state(), await findSshPorts(stock)]).toEqual([before, [2222]])
    await stock.must('muster-agent apply /root/other.yaml')
  })

  test('leaving a context keeps its nftables rules, and ssh on the only port that they allow', async () => {
    await stock.mirror.start()
    await stock.must('ufw disable')
    await mustApply(`packages: [nftables]
write_files:
  - { path: /etc/ssh/sshd_config.d/hardening.conf, content: Port 2222 }
  - path: /etc/nftables.conf
    content: |
      flush ruleset
      table inet filter {
        chain input { type filter hook input priority 0; tcp dport 22 drop; }
      }
runcmd: [systemctl enable nftables, systemctl restart nftables]\n`)
    expect.soft(await findSshPorts(stock)).toEqual([2222])
    await stock.must('muster-agent apply /root/other.yaml')
    await stock.must('systemctl reload nftables')
    expect.soft(await findSshPorts(stock)).toEqual([2222])
    expect.soft(await stock.must('nft list ruleset')).toContain('dport 22 drop')
    await stock.must('muster-agent rollback')
    expect(await stock.must('ls /etc/ssh/sshd_config.d')).not.toContain('muster-ports')
    expect(await findSshPorts(stock)).toEqual([2222])
  })

  test("an update that drops a package's configuration restores the package's own", async () => {
    await mustApply('packages: [nftables]\n')
    await stock.must('systemctl reload nftables')
    expect(await stock.must('nft list ruleset')).not.toContain('dport 22 drop')
  })

  test('an update restarts the daemon whose package owns the folder, and no other', async () => {
    const context = (name: string, cache: string) => `packages: [bind9, redis-server]
write_files:
  - { path: /etc/bind/named.conf.local, content: '// ${name}' }
  - { path: /etc/redis/local.conf, content: '# ${cache}' }
  - { path: /etc/logrotate.d/local, content: '# ${name}${cache}' }\n`
    const read = () =>
      Promise.all(['named', 'redis-server'].map((unit) => stock.must(`systemctl show -P InvocationID ${unit}`)))
    const restartedBy = async (text: string) => {
      const before = await read()
      await mustApply(text)
      return (await read()).map((id, index) => id !== before[index])
    }
    await mustApply(context('one', 'one'))
    expect(await restartedBy(context('two', 'one'))).toEqual([true, false])
    expect(await restartedBy(context('two', 'two'))).toEqual([false, true])
  })

  test('leaving does not start a daemon that had failed on a file of the context', async () => {
    const broken =
      'packages: [nginx-light]\nwrite_files: [{ path: /etc/nginx/conf.d/typo.conf, content: "servre {}" }]\n'
    expect(await stock.apply(`#cloud-config\n${broken}`)).toMatchObject({ code: 3 })
    await stock.must('muster-agent apply /root/other.yaml')
    expect(await nginx()).toBe('inactive\ndisabled')
  })

  test.each(['/sbin/reboot', 'halt'])('%s in the middle of a script follows the apply', async (command) => {
    await stock.must('rm -f /srv/finished')
    // logind then starts the shutdown only after the script has ended.
    await stock.must('systemd-run systemd-inhibit --what=shutdown --mode=delay sleep infinity')
    const output = await mustApply(`write_files:
  - path: /etc/systemd/system/web.service
    content: "[Service]\\nExecStart=/bin/sleep infinity\\n[Install]\\nWantedBy=multi-user.target\\n"
runcmd:
  - systemctl enable --now web
  - if true; then ${command}; fi
  - touch /srv/finished\n`)
    expect.soft(output).toContain('[shutdown-pending]')
    const isUp = async () => (await stock.run('true').catch(() => undefined))?.code === 0
    await expect.poll(isUp, { timeout: 60_000, interval: 500 }).toBe(false)
    await stock.machine.cutPower()
    await stock.machine.start()
    await expect.poll(isUp, { timeout: 60_000, interval: 500 }).toBe(true)
    await stock.booted()
    expect(await stock.must('ls /srv/finished; systemctl is-active web')).toBe('/srv/finished\nactive')
  })
})
