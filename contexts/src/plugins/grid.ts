import { textFile } from '../resources/cluster-setup.ts'
import type { Resource } from '../resources/resource.ts'
import { optionFinder } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { problem } from '../userdata/diagnostics/problem.ts'
import { isSafePath, tidyPath } from './names.ts'
import { defineContextPlugin } from './plugin.ts'
import { checkSoftware, withSoftware } from './software.ts'

const ORIGIN = { plugin: 'grid' }
const DEFAULT_SECURITY_DIR = '/cvmfs/grid.cern.ch/etc/grid-security'
const PROFILE = '/etc/profile.d/muster-grid.sh'
const WRAPPER = '/usr/local/bin/muster-grid-env'
/** Kerberos merges sections of the same name, and looks up other realms in DNS. */
const CERN_REALM = '[realms]\n  CERN.CH = {\n    kdc = cerndc.cern.ch\n  }\n'

const schema: PluginSchema = {
  description: `Installs the XRootD, Kerberos and VOMS clients, for reading from EOS and other grid storage. A user's ticket and grid proxy are stored in the home folder, so jobs find them if it is shared. Logins get the variables for this, and so does a command that starts with \`${WRAPPER}\`.`,
  purpose: 'software',
  keys: [
    {
      key: 'security_dir',
      type: 'text',
      default: DEFAULT_SECURITY_DIR,
      description: 'Folder with the trusted CAs in `certificates`, and the VOMS servers in `vomsdir` and `vomses`.',
      example: '/etc/grid-security',
    },
  ],
}

/** The `[grid]` plugin. Without a section, it applies its defaults. */
export const gridPlugin = defineContextPlugin<string>({
  name: 'grid',
  section: 'grid',
  title: 'Grid storage clients',
  schema,
  decode(section) {
    const option = optionFinder(section, schema)('security_dir')
    const settings = tidyPath(option?.value || DEFAULT_SECURITY_DIR)
    if (option === undefined || (isSafePath(settings) && /^[\w./-]+$/.test(settings)))
      return { settings, diagnostics: [] }
    const message = 'This must be an absolute path without special characters or ".."'
    return { settings, diagnostics: [problem('invalid-value', option.valueSpan, message)] }
  },
  check: ({ facts, span }) => checkSoftware('xrootd', facts, span),
  plan: ({ settings, facts }) => withSoftware('xrootd', facts, ORIGIN, planGrid(settings)),
})

function planGrid(securityDir: string): readonly Resource[] {
  const profile = `# A job's HOME may be unset, or its scratch folder.
muster_home=$(getent passwd "$(id -u)" | cut -d: -f6)
export KRB5CCNAME="\${KRB5CCNAME:-FILE:$muster_home/.krb5cc}"
export X509_CERT_DIR="\${X509_CERT_DIR:-${securityDir}/certificates}"
export X509_VOMS_DIR="\${X509_VOMS_DIR:-${securityDir}/vomsdir}"
export VOMS_USERCONF="\${VOMS_USERCONF:-${securityDir}/vomses}"
# XRootD reports a TLS error if this names a missing file, so it stays unset for users without a certificate.
if [ -e "$muster_home/.globus" ] || [ -e "$muster_home/.x509up" ]; then
  export X509_USER_PROXY="\${X509_USER_PROXY:-$muster_home/.x509up}"
fi
unset muster_home
`
  // For "ssh HOST COMMAND", Debian's bash reads this file and no profile. Enterprise Linux reads the profiles.
  const edits = [{ edit: 'first-line', line: `. ${PROFILE}` }] as const
  const wrapper = new TextEncoder().encode(`#!/bin/bash\n. ${PROFILE}\nexec "$@"\n`)
  return [
    { ...textFile(PROFILE, profile), origin: ORIGIN },
    { kind: 'file', path: WRAPPER, content: wrapper, mode: 0o755, owner: {}, origin: ORIGIN },
    { kind: 'edit', path: '/etc/bash.bashrc', edits, whenMissing: 'skip', mode: 0o644, origin: ORIGIN },
    { kind: 'append', path: '/etc/krb5.conf', content: new TextEncoder().encode(CERN_REALM), origin: ORIGIN },
  ]
}
