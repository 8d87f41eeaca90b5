import { readLibrary } from '../../library.ts'

/** One version of a context. */
export interface Version {
  readonly context: LabContext
  /** Whether it has an additional user, which does not concern its commands. */
  readonly hasGuest: boolean
  /** Changes its commands, or the parameter of a market entry. */
  readonly revision: number
}

/** A context, and what works while a machine has it. */
export interface LabContext {
  readonly name: string
  /** The keys of a cloud-config. Without them, the name is that of a market entry. */
  readonly config?: {
    readonly users?: readonly unknown[]
    readonly runcmd?: readonly string[]
    readonly [key: string]: unknown
  }
  /** The values for a market entry, in which USER stands for its administrator. */
  readonly parameters?: readonly string[]
  /** As `PROBE` prints them. */
  readonly access?: readonly string[]
  /** What works from a run of its commands until the next reboot. */
  readonly background?: readonly string[]
  /** Whether its last command fails. */
  readonly fails?: boolean
}

/** Stands for the test's public ssh key. */
const KEY = 'PUBLIC_KEY'
const ROOT = 'ALL=(ALL) NOPASSWD:ALL'
const serve = (port: number) => `/usr/bin/python3 -m http.server --directory /srv ${port}`
const unit = (port: number) => `[Service]\nExecStart=${serve(port)}\n[Install]\nWantedBy=multi-user.target\n`

/** A file that a context writes, and that the user edits. */
export const SETTINGS_FILE = '/etc/lab.conf'

/** A user's file whose entry changes with each revision, and that she edits. */
export const EXERCISE_FILE = '/home/debian/exercise.py'

/** The usual ways in which contexts open a machine or put data at risk. @param disk - a blank device */
export function labContexts(disk: string): readonly LabContext[] {
  return [
    {
      name: 'disk',
      config: {
        fs_setup: [{ device: disk, filesystem: 'ext4', partition: 'none', overwrite: true }],
        mounts: [[disk, '/data', 'ext4', 'defaults,nofail,x-systemd.device-timeout=1', '0', '0']],
      },
    },
    {
      name: 'results',
      config: { write_files: [{ path: SETTINGS_FILE, content: 'defaults\n' }], runcmd: ['mkdir -p /srv/lab'] },
    },
    {
      name: 'exercise',
      config: { write_files: [{ path: EXERCISE_FILE, owner: 'debian:debian', defer: true, content: '# REVISION\n' }] },
    },
    { name: 'failing', config: { runcmd: ['mkdir -p /srv/samples', 'chown -R deploy /srv/samples'] }, fails: true },
    {
      name: 'thesis',
      config: { users: [{ name: 'emmy', sudo: ROOT, ssh_authorized_keys: [KEY] }], byobu_default: 'system' },
      access: ['key:emmy', 'sudo:emmy'],
    },
    {
      name: 'course',
      config: { password: 'sesame', chpasswd: { expire: false }, ssh_pwauth: true },
      access: ['password:debian'],
    },
    {
      name: 'share',
      config: {
        write_files: [{ path: '/etc/systemd/system/share.service', content: unit(8001) }],
        runcmd: ['systemctl enable --now share'],
      },
      access: ['port:8001'],
    },
    {
      name: 'background',
      config: { runcmd: [`nohup ${serve(8002)} &`, `su - debian -c 'nohup ${serve(8003)} &'`] },
      background: ['port:8002', 'port:8003'],
    },
    {
      name: 'template',
      config: {
        write_files: [{ path: '/etc/desk-id', content: '{{ v1.instance_id }}' }],
        bootcmd: [`${serve(8004)} &`],
      },
      access: ['port:8004'],
    },
    {
      name: 'scripted',
      config: {
        runcmd: [
          'useradd --create-home bob; echo bob:sesame | chpasswd',
          `echo 'bob ${ROOT}' > /etc/sudoers.d/bob`,
          `echo ${KEY} >> /home/debian/.ssh/authorized_keys`,
          'echo PasswordAuthentication yes > /etc/ssh/sshd_config.d/01-lab.conf; systemctl restart ssh',
          `echo '${unit(8005)}' > /etc/systemd/system/app.service; systemctl enable --now app`,
        ],
      },
      access: ['key:debian', 'password:bob', 'sudo:bob', 'port:8005'],
    },
    { name: 'web', config: { packages: ['nginx-light'] }, access: ['port:80'] },
    {
      name: 'firewall',
      config: {
        packages: ['ufw'],
        write_files: [{ path: '/etc/ssh/sshd_config.d/hardening.conf', content: 'Port 2222\n' }],
        runcmd: ['ufw allow 2222', 'ufw --force enable'],
      },
    },
    { name: 'base-user', parameters: ['user=USER', `key=${KEY}`] },
    { name: 'team-server', parameters: ['members=USER:team:', `keys=USER:${KEY}`] },
  ]
}

const userOf = ({ revision }: Version) => (revision % 2 === 0 ? 'ada' : 'lise')

/** Returns a version's text and parameter values. Its commands count their runs in /srv/runs. */
export function render(version: Version, publicKey: string): { readonly text: string; readonly values: string } {
  const {
    context: { name, config, parameters = [] },
    hasGuest,
    revision,
  } = version
  const values = parameters.join('\n').replaceAll('USER', userOf(version)).replace(KEY, publicKey)
  if (config === undefined) return { text: readLibrary(name), values }
  const users = [
    'default',
    ...(config.users ?? []),
    ...(hasGuest ? [{ name: 'guest', ssh_authorized_keys: [KEY] }] : []),
  ]
  const runcmd = config.runcmd && [`echo ${name} >> /srv/runs # ${revision}`, ...config.runcmd]
  const body = JSON.stringify({ ...config, users, runcmd }, null, 1)
    .replaceAll(KEY, publicKey)
    .replace('REVISION', `${revision}`)
  return { text: `${body.includes('{{') ? '## template: jinja\n' : ''}#cloud-config\n${body}\n`, values }
}

/** Returns the logins and ports of a version, without those of its background programs. */
export function accessOf(version: Version): readonly string[] {
  const { config, access = [] } = version.context
  if (config === undefined) return [...access, `key:${userOf(version)}`, `sudo:${userOf(version)}`]
  return [...access, ...(version.hasGuest ? ['key:guest'] : [])]
}

/** Tries every login, sudo rule and port that any of the contexts has, and prints those that work. */
export const PROBE = `
export SSH_ASKPASS=/root/askpass SSH_ASKPASS_REQUIRE=force
ssh_port=$(sshd -T | sed -n 's/^port //p')
login() { ssh -nq -p $ssh_port -o StrictHostKeyChecking=no -o KexAlgorithms=curve25519-sha256 -o NumberOfPasswordPrompts=1 -o PreferredAuthentications=$1 $3@127.0.0.1 echo $2:$3; }
for user in debian emmy guest ada lise; do login publickey key $user & done
for user in debian bob; do login password password $user & done
for user in emmy guest ada lise bob; do sudo -l -U $user 2>&1 | grep -q 'may run' && echo sudo:$user; done
for port in 80 8001 8002 8003 8004 8005; do curl -fs -m 20 -o /dev/null 127.0.0.1:$port && echo port:$port; done
wait`
