import type { Resource } from '../resources/resource.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { readSshPublicKey } from '../sections/ssh-public-key.ts'
import { problem } from '../userdata/diagnostics/problem.ts'
import { type Span, START } from '../userdata/text.ts'
import { defineContextPlugin } from './plugin.ts'

const schema: PluginSchema = {
  description:
    "Authorizes the SSH keys from the cloud's metadata for root. Enabled by default; has no options. Only OpenSSH public keys are accepted.",
  purpose: 'people',
  keys: [],
}

interface RootKeysSettings {
  readonly span: Span
}

/** Authorizes all valid keys from the instance metadata for root. The legacy plugin took only the first, unchecked. */
export const rootSshKeysPlugin = defineContextPlugin<RootKeysSettings>({
  name: 'rootsshkeys',
  section: 'rootsshkeys',
  title: 'Root SSH keys',
  schema,
  decode: (section) => ({ settings: { span: section?.span ?? START }, diagnostics: [] }),
  check({ settings, facts }) {
    const count = facts.metadata.publicKeys.filter(
      (key) => key.trim() !== '' && readSshPublicKey(key) === undefined,
    ).length
    if (count === 0) return []
    const message = `${count} of the root keys from the cloud ${count === 1 ? 'is' : 'are'} not in OpenSSH public key format`
    return [problem('ssh-key-invalid', settings.span, message, 'Fix the key in the cloud.')]
  },
  plan({ facts }) {
    const keys = new Set(facts.metadata.publicKeys.map(readSshPublicKey).filter((key) => key !== undefined))
    return Array.from(
      keys,
      (key): Resource => ({ kind: 'ssh-key', user: 'root', key, origin: { plugin: 'rootsshkeys' } }),
    )
  },
})
