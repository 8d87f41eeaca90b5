import { describe, expect, it } from 'vitest'
import { planText } from './plan-text.ts'

const XORG = '/etc/X11/xorg.conf.d/90-muster.conf'
const VNC = '/usr/local/bin/muster-desktop'
const SITE = '/etc/cernvm/site.conf'
const CVMFS = '/etc/cvmfs/default.local'
/** A desktop with every setting that most contexts have. */
const DESKTOP = `[amiconfig]
plugins=cernvm

[cernvm]
organisations=
repositories=sft,grid
users=user:user:password
shell=/bin/bash
config_url=http://config.example.org
edition=Desktop
startXDM=on
auto_login=on
screenRes=1280x800
keyboard=us-acentos
`

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

function lines(text: string | undefined): readonly string[] {
  return text?.trimEnd().split('\n').toSorted() ?? []
}

describe('[cernvm] and its files', () => {
  it('records the settings of a desktop context, including the shell (C1)', () => {
    const planned = planText(DESKTOP)
    expect(lines(planned.file(SITE))).toEqual([
      'CERNVM_AUTOLOGIN=on',
      'CERNVM_EDITION=Desktop',
      'CERNVM_KEYBOARD=us-acentos',
      'CERNVM_SCREEN_RES=1280x800',
      'CERNVM_START_XDM=on',
      'CERNVM_USER=user',
      'CERNVM_USER_GROUP=user',
      'CERNVM_USER_SHELL=/bin/bash',
    ])
    expect(planned.file(CVMFS)).toBe('CVMFS_REPOSITORIES=sft,grid\n')
    expect(planned.of('user')).toMatchObject([{ name: 'user', group: 'user', shell: '/bin/bash' }])
    const [password] = planned.of('password')
    expect(password?.password.form === 'plain' && password.password.secret.reveal()).toBe('password')
    expect(planned.of('link')).toMatchObject([
      { path: '/etc/systemd/system/default.target', target: '/usr/lib/systemd/system/graphical.target' },
    ])
  })

  it('records the default shell and no automatic login without a section (C2)', () => {
    const planned = planText('[amiconfig]\n')
    expect(lines(planned.file(SITE))).toEqual(['CERNVM_AUTOLOGIN=off', 'CERNVM_USER_SHELL=/bin/bash'])
    expect(planned.resources).toHaveLength(1)
  })

  it('removes the entry of an empty option and leaves unset options alone', () => {
    const before = 'CERNVM_ORGANISATION=ALICE\nCERNVM_KEYBOARD=us\n'
    const site = planText('[cernvm]\norganisations=\n').file(SITE, before)
    expect(site).not.toContain('ORGANISATION')
    expect(site).toContain('CERNVM_KEYBOARD=us')
    expect(planText('[cernvm]\nrepositories=\n').file(CVMFS)).toBeUndefined()
  })

  it('does not lose CERNVM_USER_SHELL when users are set, on a second run either', () => {
    const planned = planText('[cernvm]\nusers=a:g:$6$s$h\nshell=/bin/tcsh\n')
    const once = planned.file(SITE)
    expect(once).toContain('CERNVM_USER=a\nCERNVM_USER_GROUP=g\nCERNVM_USER_SHELL=/bin/tcsh\n')
    expect(planned.file(SITE, once)).toBe(once)
  })

  it('records every other option', () => {
    const text = [
      '[cernvm]',
      'organisations= ALICE , ATLAS',
      'entitlement_key=k1',
      'griduiversion=3.2',
      'proxy="http://squid.example.org:3128;DIRECT"',
      'swap_size=2g',
      'services=sshd, docker.service',
      'startxdm=no',
    ].join('\n')
    const planned = planText(text)
    expect(lines(planned.file(SITE))).toEqual([
      'CERNVM_AUTOLOGIN=off',
      'CERNVM_GRID_UI_VERSION=3.2',
      'CERNVM_ORGANISATION=ALICE,ATLAS',
      'CERNVM_SERVICES=sshd,docker',
      'CERNVM_START_XDM=off',
      'CERNVM_SWAP_SIZE=2g',
      'CERNVM_USER_SHELL=/bin/bash',
    ])
    expect(lines(planned.file(CVMFS))).toEqual([
      'CVMFS_CLIENT_PROFILE=custom',
      'CVMFS_ENTITLEMENT_KEY=k1',
      'CVMFS_HTTP_PROXY="http://squid.example.org:3128;DIRECT"',
    ])
    expect(planned.codes).toEqual([])
  })

  it('masks keys, and a proxy with a password, wherever the plan is shown', () => {
    const text = '[cernvm]\nentitlement_key=hunter2\nproxy=http://u:hunter2@p:3128\n'
    const edits = planText(text)
      .of('edit')
      .flatMap((one) => one.edits)
    for (const edit of edits) {
      if (edit.edit === 'set' && edit.value?.includes('hunter2')) expect(edit.isSecret, edit.key).toBe(true)
    }
    expect(planText(text).codes).toEqual([])
  })

  it('suggests an alternative to naming a context of a discontinued service', () => {
    const { diagnostics, resources } = planText('[cernvm]\ncontextualization_key=0123456789abcdef:secret\n')
    expect(resources).toEqual([])
    expect(diagnostics).toMatchObject([{ code: 'key-ended', hint: expect.stringContaining('your coordinator') }])
  })

  it('accepts config_url and group_profile without effect', () => {
    const planned = planText('[cernvm]\nshell=/bin/sh\nconfig_url=http://cernvm.cern.ch/config\ngroup_profile=x\n')
    expect(planned.codes).toEqual(['info:key-without-effect', 'info:key-without-effect'])
    expect(planned.resources).toHaveLength(1)
  })
})

describe('third-party repositories', () => {
  it('get a configuration and a key', () => {
    const planned = planText(
      `[cernvm]\nextra_repositories=a.example.org|s.example.org:8000|${base64('PEM')},b.x|s.x|${base64('KEY\n')}\n`,
    )
    expect(planned.file('/etc/cvmfs/config.d/a.example.org.conf')).toBe(
      'CVMFS_SERVER_URL=http://s.example.org:8000/cvmfs/a.example.org\nCVMFS_PUBLIC_KEY=/etc/cvmfs/keys/a.example.org.pub\nCVMFS_KEYS_DIR=/etc/cvmfs/keys\n',
    )
    expect(planned.file('/etc/cvmfs/keys/a.example.org.pub')).toBe('PEM\n')
    expect(planned.file('/etc/cvmfs/keys/b.x.pub')).toBe('KEY\n')
  })

  it('cannot escape the configuration folder (C13)', () => {
    for (const name of ['../../x', '..', '.x', 'a/b', '-x', 'a..b']) {
      const planned = planText(`[cernvm]\nextra_repositories=${name}|s|UEVN\n`)
      expect(planned.resources, name).toEqual([])
      expect(planned.codes, name).toEqual(['error:invalid-value'])
      expect(planText(`[cernvm]\nrepositories=${name}\n`).codes, name).toEqual(['error:invalid-value'])
    }
  })

  it('need a key and a host; malformed entries are skipped with a warning', () => {
    expect(planText('[cernvm]\nextra_repositories=a|s|!!!\n').codes).toEqual(['error:invalid-value'])
    expect(planText('[cernvm]\nextra_repositories=a|s|\n').codes).toEqual(['error:invalid-value'])
    expect(planText('[cernvm]\nextra_repositories=a|s/../x|UEVN\n').codes).toEqual(['error:invalid-value'])
    const planned = planText('[cernvm]\nextra_repositories=lonely,a|s|UEVN\n')
    expect(planned.codes).toEqual(['warning:entry-ignored'])
    expect(planned.of('file').filter(({ path }) => path.endsWith('.pub'))).toHaveLength(1)
  })
})

describe('the environment', () => {
  const PATH = '/etc/cernvm/environment.conf'

  it('has one line per variable, plus a list of them (C10)', () => {
    const planned = planText('[cernvm]\nenvironment=A=1,B=2\n')
    expect(planned.file(PATH)).toBe('A=1\nB=2\n')
    expect(planned.file(SITE)).toContain('CERNVM_ENVIRONMENT_VARS=+A+B\n')
  })

  it('splits at the first = (C11), strips quotes, and quotes shell metacharacters', () => {
    expect(planText('[cernvm]\nenvironment=A=x=y\n').file(PATH)).toBe('A=x=y\n')
    expect(planText('[cernvm]\nenvironment=A="x y", B=a;b ,C=\n').file(PATH)).toBe('A="x y"\nB="a;b"\nC=\n')
  })

  it('is written literally, with a diagnostic that says so', () => {
    const planned = planText('[cernvm]\nenvironment=A=$HOME/x\n')
    expect(planned.file(PATH)).toBe('A="\\$HOME/x"\n')
    expect(planned.codes).toEqual(['warning:not-expanded'])
  })

  it('masks values whose name suggests a secret', () => {
    const [edit] = planText('[cernvm]\nenvironment=API_TOKEN=hunter2\n')
      .of('edit')
      .filter((one) => one.path === PATH)
    expect(edit?.edits).toMatchObject([{ key: 'API_TOKEN', isSecret: true }])
  })

  it('points at an invalid entry', () => {
    const text = '[cernvm]\nenvironment=A=1,B,2C=x\n'
    const { diagnostics } = planText(text)
    const ranges = diagnostics.map((one) => text.slice(one.span.start.offset, one.span.end.offset))
    expect(ranges).toEqual(['B', '2C=x'])
  })
})

describe('desktop and edition', () => {
  it('puts icons in the home skeleton before users are created (C17)', () => {
    const planned = planText('[cernvm]\ndesktop_icons=My~Icon,RklMRQ==%B,Qg==\nusers=u:u:$6$s$h\n')
    expect(planned.file('/etc/skel/Desktop/My Icon.desktop')).toBe('FILE')
    expect(planned.file('/etc/skel/Desktop/B.desktop')).toBe('B')
    const kinds = planned.resources.map((one) => one.kind)
    expect(kinds.lastIndexOf('file')).toBeLessThan(kinds.indexOf('user'))
    expect(planned.of('file').map((one) => one.mode)).toEqual([0o755, 0o755])
  })

  it('rejects icons that would escape the folder or are not base64', () => {
    for (const icon of ['../x,QQ==', '.x,QQ==', ',QQ==', 'x', 'x,???', 'x,']) {
      const { codes } = planText(`[cernvm]\ndesktop_icons=${icon}\n`)
      expect(new Set(codes), icon).toEqual(new Set(['error:invalid-value']))
    }
  })

  it('starts no desktop for another edition or when disabled, and changes nothing without an edition', () => {
    const target = (text: string): string | undefined => planText(`[cernvm]\n${text}\n`).of('link')[0]?.target
    expect(target('edition=Desktop')).toMatch(/graphical\.target$/)
    expect(target('edition=Desktop\nstartxdm=off')).toMatch(/multi-user\.target$/)
    expect(target('edition=Basic')).toMatch(/multi-user\.target$/)
    expect(target('startxdm=on')).toBeUndefined()
    expect(target('edition=')).toBeUndefined()
    expect(planText('[cernvm]\nedition=desktop\n').codes).toEqual(['warning:unusual-value'])
  })

  it('logs the first user in automatically, and then starts no screen locker', () => {
    const [config, locker] = ['/etc/lightdm/lightdm.conf.d/90-muster.conf', '/etc/xdg/autostart/light-locker.desktop']
    const text = '[cernvm]\nusers=u:u:$6$s$h,v:v:\nedition=Desktop\n'
    const on = planText(`${text}auto_login=on\n`)
    expect(on.file(config)).toMatch(/^autologin-user=u$/m)
    expect(on.file(locker, '[Desktop Entry]\n')).toBe('[Desktop Entry]\nHidden=true\n')
    expect(planText(text).file(config)).not.toContain('autologin')
    expect(planText(text).file(locker)).toBeUndefined()
  })

  it('installs the desktop, and serves it over VNC only if there is a user', () => {
    const units = (text: string) =>
      planText(`[cernvm]\n${text}\n`)
        .of('service')
        .map(({ unit }) => unit)
    expect(units('edition=Desktop')).toEqual(['lightdm'])
    expect(units('edition=Desktop\nusers=u:u:')).toEqual(['lightdm', 'muster-desktop'])
    expect(units('edition=Desktop\nusers=u:u:\nstartxdm=off')).toEqual(['muster-desktop'])
    expect(planText('[cernvm]\nedition=Basic\n').of('package')).toEqual([])
    const onAlma = planText('[cernvm]\nedition=Desktop\n', { os: { id: 'almalinux', version: '9.6', name: '' } })
    expect(onAlma.of('package')).toContainEqual(
      expect.objectContaining({ name: 'lightdm', needs: ['repository:crb', 'repository:epel'] }),
    )
    const onSuse = planText('[cernvm]\nedition=Desktop\n', { os: { id: 'opensuse-leap', version: '15', name: '' } })
    expect(onSuse.codes).toEqual(['warning:software-unavailable'])
  })

  it.each([
    ['de', 'de', ''],
    ['"FR"', 'fr', ''],
    ['ch(fr)', 'ch', 'fr'],
    ['de-latin1', 'de', ''],
    ['uk', 'gb', ''],
    ['us-acentos', 'us', 'intl'],
  ])('sets the keyboard %s on both screens', (keyboard, layout, variant) => {
    const planned = planText(`[cernvm]\nusers=u:u:\nedition=Desktop\nkeyboard=${keyboard}\n`)
    expect(planned.file(XORG)).toContain(`"XkbLayout" "${layout}"\n  Option "XkbVariant" "${variant}"`)
    expect(planned.file(VNC)).toContain(`setxkbmap -layout ${layout} -variant "${variant}"`)
  })

  it.each(["keyboard=us' $(id)", 'keyboard=de"', 'screenres=1x1', 'screenres=800x600 -ac'])('ignores %s', (line) => {
    const text = '[cernvm]\nusers=u:u:\nedition=Desktop\n'
    const planned = planText(`${text}${line}\n`)
    expect(planned.codes).toEqual(['warning:unusual-value'])
    for (const path of [XORG, VNC]) expect(planned.file(path)).toBe(planText(text).file(path))
  })
})

describe('services, command and swap', () => {
  it('come after the users, the command last of all', () => {
    const text =
      '[cernvm]\nusers=u:u:$6$s$h\nservices=sshd,docker\ncontextualization_command=u:/bin/echo hi | tee /tmp/x\n'
    const planned = planText(text)
    expect(planned.resources.slice(-3)).toMatchObject([
      { kind: 'service', unit: 'sshd' },
      { kind: 'service', unit: 'docker' },
      {
        kind: 'command',
        runAs: 'u',
        argv: ['/bin/bash', '-l', '-c', '/bin/echo hi | tee /tmp/x'],
        completion: { oncePer: 'machine' },
        onFailure: 'continue',
      },
    ])
  })

  it('rejects a command without a user or run as root, and an invalid service', () => {
    for (const line of [
      'contextualization_command=/bin/true',
      'contextualization_command=root:/bin/true',
      'services=a/b',
    ]) {
      expect(planText(`[cernvm]\n${line}\n`).codes, line).toEqual(['error:invalid-value'])
    }
  })

  const sizes: readonly (readonly [text: string, sizeMiB: number | undefined])[] = [
    ['auto', 4096],
    ['2g', 2048],
    ['512M', 512],
    ['512MiB', 512],
    ['1GB', 954],
    ['1048576', 1],
    ['1', 1],
    ['off', undefined],
    ['0', undefined],
    ['', undefined],
  ]
  for (const [text, sizeMiB] of sizes) {
    it(`makes a swap file of ${sizeMiB ?? 'no'} MiB for swap_size=${text} on two processors`, () => {
      const planned = planText(`[cernvm]\nswap_size=${text}\n`)
      expect(planned.of('swap').map((one) => one.sizeMiB)).toEqual(sizeMiB === undefined ? [] : [sizeMiB])
      expect(planned.codes).toEqual([])
    })
  }

  it('rejects a swap file with an invalid or excessive size', () => {
    for (const text of ['lots', '-1G', '1000000G', '9'.repeat(40)]) {
      expect(planText(`[cernvm]\nswap_size=${text}\n`).codes, text).toEqual(['error:invalid-value'])
    }
  })
})

describe('schema validation', () => {
  it('warns about unknown keys with a suggestion, and rejects values of the wrong type', () => {
    const text = '[cernvm]\nauto_login=maybe\nkeybord=us\neos-readcachesize=big\n'
    expect(planText(text).diagnostics).toMatchObject([
      { severity: 'error', code: 'invalid-value', span: { start: { line: 2, column: 12 } } },
      { severity: 'warning', code: 'unknown-key', hint: 'Did you mean "keyboard"?', span: { start: { line: 3 } } },
      { severity: 'error', code: 'invalid-value' },
    ])
  })

  it('rejects a shell that is not a path, and warns about an invalid resolution', () => {
    for (const shell of ['bash', '/bin/a b', '/bin/../sh', '/', '/bin//sh', '/bin/sh:0:0', '/bin/sh\u010aeve\u013a']) {
      expect(planText(`[cernvm]\nshell=${shell}\n`).codes, shell).toEqual(['error:invalid-value'])
    }
    expect(planText('[cernvm]\nscreenres=big\n').codes).toEqual(['warning:unusual-value'])
  })

  it('rejects control characters and overlong lists', () => {
    expect(planText('[cernvm]\ngriduiversion=a\u0007b\n').codes).toEqual(['error:invalid-value'])
    expect(planText(`[cernvm]\nservices=${'a,'.repeat(2000)}\n`).codes).toEqual(['error:invalid-value'])
  })
})
