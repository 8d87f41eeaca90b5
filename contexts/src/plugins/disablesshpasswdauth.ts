import type { EditResource } from '../resources/resource.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { defineContextPlugin } from './plugin.ts'

const schema: PluginSchema = {
  description:
    'Disables SSH password logins; keys still work. Has no options. The SSH service restarts if its configuration changes.',
  purpose: 'people',
  keys: [],
}

const PLUGIN = 'disablesshpasswdauth'
const SSHD_CONFIG = '/etc/ssh/sshd_config'
/** Drop-in on cloud images. sshd reads it before the main file, and the first setting wins. */
const CLOUD_INIT_CONFIG = '/etc/ssh/sshd_config.d/50-cloud-init.conf'

/** Disables password authentication in sshd, even if the setting is commented out. */
export const disableSshPasswordPlugin = defineContextPlugin<true>({
  name: PLUGIN,
  section: PLUGIN,
  title: 'Disable SSH passwords',
  schema,
  decode: () => ({ settings: true, diagnostics: [] }),
  plan({ facts }) {
    // The unit is called "ssh" on Debian and its derivatives, and "sshd" elsewhere.
    const unit = ['debian', 'ubuntu'].includes(facts.os.id) ? 'ssh' : 'sshd'
    const restartOn = [SSHD_CONFIG, CLOUD_INIT_CONFIG]
    const origin = { plugin: PLUGIN }
    return [...restartOn.map(withoutPasswords), { kind: 'service', unit, restartOn, whenMissing: 'skip', origin }]
  },
})

function withoutPasswords(path: string): EditResource {
  const pattern = '\\bPasswordAuthentication\\s+(?:yes|no)\\b'
  return {
    kind: 'edit',
    path,
    edits: [{ edit: 'replace-first', pattern, line: 'PasswordAuthentication no' }],
    whenMissing: 'skip',
    mode: 0o600,
    origin: { plugin: PLUGIN },
  }
}
