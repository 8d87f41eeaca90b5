import { describe, expect, test } from 'vitest'
import { planContext } from '../../src/plan/plan-context.ts'
import { describeResource } from '../../src/resources/describe.ts'
import { findJoining } from '../../src/review/find-joining.ts'
import { type ReviewOptions, reviewContext } from '../../src/review/review-context.ts'
import { decodeContext } from '../../src/userdata/decode.ts'

const os = { id: 'debian', version: '12', name: 'Debian' }
const facts = {
  hostname: 'vm',
  fqdn: 'vm',
  address: '192.0.2.1',
  architecture: 'x64',
  cpus: 1,
  memoryMiB: 1000,
  os,
  metadata: { publicKeys: [] },
}
const PEER = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'
const JOIN = `[muster]\ncluster=theirs\nowner=${'A'.repeat(43)}\nissuer=${PEER}\naddresses=/ip4/192.0.2.7/tcp/4001\ntoken=sesame-sesame-sesame\n`
const script = (body: string) => `#!/bin/sh\n${body}\nexit 0\n`
const multipart = (type: string, body: string) =>
  `Content-Type: multipart/mixed; boundary="b"\nMIME-Version: 1.0\n\n--b\nContent-Type: ${type}\nContent-Transfer-Encoding: base64\n\n${btoa(body)}\n--b--\n`

function shown(text: string, options: Partial<ReviewOptions> = {}): string {
  const { items, warnings } = reviewContext(decodeContext(text), { facts, ...options })
  return [...items.flatMap(({ title, text: code }) => [title, code]), ...warnings].join('\n')
}

describe('a review', () => {
  test('names the cluster that is joined, as the plan does, without its token', () => {
    expect(shown(JOIN)).toMatch(/^Joins a cluster.*as root\ncluster = theirs\n[\s\S]*192\.0\.2\.7/)
    expect(shown(JOIN)).not.toContain('sesame')
    const lines = planContext(decodeContext(JOIN), facts).plan?.resources.map(describeResource)
    expect(lines?.join('\n')).toContain('joins the cluster theirs, whose owner can then run commands here as root')
  })

  test.each([
    ['a script', script('echo "* * * * * root payload" > /etc/cron.d/x')],
    ['the end of a long command', `[cernvm]\ncontextualization_command=ada:true ${'x'.repeat(500)}; payload\n`],
    ['a login variable', '[cernvm]\nenvironment=PROMPT_COMMAND=payload\n'],
    ['a program in a variable with a secret name', '[cernvm]\nenvironment=SUDO_ASKPASS=/tmp/payload\n'],
    [
      'an HTCondor setting',
      '[amiconfig]\nplugins=condor\n[condor]\nsecret=0123456789abcdef\nextra_vars=STARTD_CRON_X_EXECUTABLE=payload\n',
    ],
    [
      'a foreign Slurm head',
      '[amiconfig]\nplugins=slurm\n[slurm]\nrole=worker\nmunge_key=0123456789abcdef\nhead=payload.example\n',
    ],
    ['a desktop launcher', `[cernvm]\ndesktop_icons=Help,${btoa('[Desktop Entry]\nExec=payload\n')}\n`],
    ['an SSH key', '[cernvm]\nssh_keys=root:ssh-ed25519 AAAA payload\n'],
    ['an encoded cloud-init part', multipart('text/cloud-config', '#cloud-config\nruncmd: [payload]\n')],
    ['a boot setting', '[ucernvm-begin]\ncvmfs_server=payload.example\n[ucernvm-end]\n'],
    ['the default of a parameter', `${script('eval "$PARAMETER_X"')}[parameters]\nx = text\nx.default = payload\n`],
    ['code that poses as a password', script('PASSWORD="a $(payload)"')],
  ])('shows %s', (_, text) => {
    expect(shown(text)).toContain('payload')
  })

  test.each([
    ['does not fit', 'who = integer\nwho.example = many'],
    ['makes the plan drop the command', 'who = text\nwho.example = root'],
  ])('shows the code and warns if an example %s', (_, parameter) => {
    const text = `[parameters]\n${parameter}\n[cernvm]\ncontextualization_command={{parameter.who}}:payload\n`
    expect(shown(text)).toMatch(/payload[\s\S]*may apply them\.\nLine \d/)
  })

  test('lets neither escapes nor blank space hide code', () => {
    const text = shown(script(`payload #\u001b[2K\u202e\ntrue${' '.repeat(5000)}; second${'\n'.repeat(5000)}third`))
    expect(text).toContain('payload #\ufffd[2K\ufffd\ntrue [5000 spaces] ; second\n\nthird')
  })

  test('masks secrets, unless the text is public', () => {
    const text = `${script('API_KEY=sesame1 run "$PARAMETER_PIN"')}[parameters]\npin = secret\n[cernvm]\nusers=ada:ada:sesame2\nenvironment=MY_TOKEN=sesame3\n`
    expect(shown(text, { values: new Map([['pin', 'sesame4']]) })).not.toContain('sesame')
    expect(shown(text, { isPublic: true }).match(/sesame/g)).toHaveLength(3)
  })
})

describe('joining a cluster', () => {
  test.each([
    ['a section', JOIN],
    ['an upper-case section', JOIN.replace('muster', 'MUSTER')],
    ['a base64 text', btoa(JOIN)],
    ['a multipart text', multipart('text/plain', JOIN)],
    ['a script that writes the file', script(`curl x > /etc//"muster"/join.conf`)],
    [
      'a cloud-init file',
      multipart('text/cloud-config', '#cloud-config\nwrite_files: [{ path: /etc/muster/join.conf }]\n'),
    ],
    [
      'a parameter',
      `${script('curl x > "$PARAMETER_TO"')}[parameters]\nto = text\nto.default = /etc/muster/join.conf\n`,
    ],
    ['a path through the drain hook', script('curl x > /etc/muster/drain/../join.conf')],
    ['injected files', '[ucernvm-begin]\ncernvm_inject=AAAA\n[ucernvm-end]\n'],
  ])('is found in %s', (_, text) => {
    expect(findJoining(decodeContext(text))).toBeDefined()
  })

  test('is not found in a drain hook or a comment', () => {
    expect(
      findJoining(decodeContext(`${script('echo > /etc/muster/drain')}[cernvm]\n# no [muster] here\n`)),
    ).toBeUndefined()
  })
})
