import type { Severity } from './diagnostic.ts'

/** Documentation of a diagnostic code. The reference page is generated from it. */
export interface DiagnosticCodeInfo {
  readonly severity: Severity
  /** Whether the whole context is rejected. @default false */
  readonly isRefusal?: boolean
  /** When it is reported, and how the text is handled. */
  readonly meaning: string
}

/** Every code of a diagnostic with its severity (warnings become errors in strict mode). */
export const DIAGNOSTIC_CODES = {
  'byte-order-mark': {
    severity: 'warning',
    meaning:
      'A line starts with a byte order mark, as in concatenated files. Muster skips it, but other user-data readers may not.',
  },
  'not-utf8': {
    severity: 'warning',
    meaning:
      'A base64-encoded text or a MIME part is neither UTF-8 nor in an encoding that it declares. In a stored context it is read as Windows-1252 or UTF-16. The CLI refuses a file with such a part.',
  },
  'encoded-again': {
    severity: 'info',
    meaning: 'The text has an extra layer of gzip or base64 encoding. It is decoded automatically.',
  },
  'text-indented': {
    severity: 'info',
    meaning: 'All lines are indented. The indentation is removed.',
  },
  sealed: {
    severity: 'error',
    isRefusal: true,
    meaning: 'The text is encrypted, so nothing in it is used. Decrypt it with its passphrase or key first.',
  },
  'nothing-used': {
    severity: 'error',
    isRefusal: true,
    meaning: 'The text contains nothing that Muster can apply. The message says what the text appears to be.',
  },
  'script-not-run': {
    severity: 'error',
    meaning: 'The leading script is in an unsupported language or has an unknown suffix. It is not run.',
  },
  'script-after-blank': {
    severity: 'warning',
    meaning: 'Lines with tabs precede the script. Muster runs it, but the legacy agent would not have found it.',
  },
  'script-carriage-return': {
    severity: 'warning',
    meaning: 'The script has CR LF line endings. The CR characters are removed before it runs.',
  },
  'script-without-exit': {
    severity: 'warning',
    meaning: 'No line of the script starts with "exit". The script ends before the first known section.',
  },
  'script-swallows-section': {
    severity: 'warning',
    meaning:
      'A line after the script looks like a section header, but the section is unknown. It is treated as part of the script.',
  },
  'section-in-script': {
    severity: 'info',
    meaning:
      'A line looks like a section header, but is inside quotes or parentheses. It is treated as part of the script.',
  },
  'script-repeated': {
    severity: 'warning',
    meaning:
      'The text has more than one leading script. Muster runs all of them in order; other programs run only the first.',
  },
  'line-ignored': {
    severity: 'warning',
    meaning: 'The line is not a section header, an option or a comment, or it comes before the first section.',
  },
  'line-indented': {
    severity: 'warning',
    meaning:
      'The line is ignored because sections and options must start in the first column. Continuation lines are not supported.',
  },
  'section-indented': {
    severity: 'info',
    meaning: 'All lines of the section are indented. The indentation is ignored.',
  },
  'odd-blank': {
    severity: 'info',
    meaning: 'The line contains unusual whitespace, for example from a web page. It is treated as plain spaces.',
  },
  'text-after-header': {
    severity: 'warning',
    meaning: 'Text after the closing bracket of a section header is ignored.',
  },
  'section-name-spaces': {
    severity: 'warning',
    meaning:
      'There are spaces inside the brackets. They are ignored for known sections; otherwise they are part of the name.',
  },
  'default-section': {
    severity: 'warning',
    meaning: 'Plugins do not read options in a section named DEFAULT.',
  },
  'option-repeated': {
    severity: 'info',
    meaning: 'The option is set more than once in its section. The last value is used.',
  },
  'boot-block-line': {
    severity: 'warning',
    meaning: 'A line in the boot block is not KEY=VALUE. It is ignored.',
  },
  'boot-block-repeated': {
    severity: 'warning',
    meaning: 'There is more than one boot block. The first one is used.',
  },
  'boot-block-not-opened': {
    severity: 'warning',
    meaning: 'The end marker of the boot block comes before its begin marker. The boot block is ignored.',
  },
  'boot-block-not-closed': {
    severity: 'warning',
    meaning: 'The boot block has no end marker. It ends at the next section or at the end of the text.',
  },
  'boot-block-unused': {
    severity: 'warning',
    meaning:
      'Only the boot loader of old CernVM images reads the boot block. It has no effect on the supported images.',
  },
  'boot-key-unknown': {
    severity: 'warning',
    meaning: 'The boot loader does not support this key.',
  },
  'boot-key-alias': {
    severity: 'warning',
    meaning: 'The key is a common misspelling. It is treated as the correct key.',
  },
  'glidein-pilot': {
    severity: 'info',
    meaning: 'The text is the argument of a glideinWMS pilot job. Only its proxy settings are used.',
  },
  'mime-invalid': {
    severity: 'warning',
    meaning: 'The MIME message, or a part of it, cannot be decoded. That part is ignored.',
  },
  'mime-too-many-parts': {
    severity: 'warning',
    meaning: 'The MIME message has too many parts or is nested too deeply. The excess is ignored.',
  },
  'part-not-used': {
    severity: 'info',
    meaning: 'A part of the user-data is the bootstrap, or is meant for an unknown program.',
  },
  'part-for-cloud-init': {
    severity: 'warning',
    meaning:
      'Only cloud-init reads this format, such as an include list. The apply is partial unless cloud-init got the part at boot.',
  },
  'template-unsupported': {
    severity: 'error',
    isRefusal: true,
    meaning:
      'A Jinja template uses more than plain variables, or a variable without a usable value. Nothing is applied.',
  },
  'needs-first-boot': {
    severity: 'warning',
    meaning: 'The setting only works if cloud-init gets it at the first boot, so the apply is partial.',
  },
  'yaml-invalid': {
    severity: 'error',
    isRefusal: true,
    meaning: 'The cloud-config is not valid YAML, or is too large or too deeply nested. Nothing is applied.',
  },
  'yaml-key-repeated': {
    severity: 'warning',
    meaning: 'A key of the cloud-config is set more than once. As in cloud-init, only the last value is used.',
  },
  'run-by-cloud-init': {
    severity: 'info',
    meaning:
      "The machine's own cloud-init runs this part of the cloud-config. It cannot be undone, and is reported as not done on a machine without cloud-init.",
  },
  'variable-not-used': {
    severity: 'info',
    meaning: 'A context.sh has variables that Muster does not use, such as network addresses.',
  },
  'too-many-problems': {
    severity: 'warning',
    meaning: 'Some problems are not listed because there are too many.',
  },
  'unknown-section': {
    severity: 'warning',
    meaning: 'No plugin reads a section with this name.',
  },
  'section-not-used': {
    severity: 'warning',
    meaning: 'The section belongs to a plugin that is not enabled or no longer exists. It is ignored.',
  },
  'unknown-plugin': {
    severity: 'warning',
    meaning: 'There is no plugin with this name. It is ignored.',
  },
  'plugin-not-available': {
    severity: 'warning',
    meaning: 'The legacy agent had a plugin with this name, but this version does not. It is ignored.',
  },
  'plugin-disabled-by-system': {
    severity: 'warning',
    meaning: "The context enables a plugin that the machine's configuration forbids. It is not run.",
  },
  'unknown-key': {
    severity: 'warning',
    meaning: 'The plugin or the cloud-config format does not have this key. It is ignored.',
  },
  'key-missing': {
    severity: 'error',
    meaning: 'A required key is missing. The section is left out.',
  },
  'placeholder-unknown': {
    severity: 'warning',
    meaning: 'The text looks like a placeholder but is not a valid one. It is left unchanged.',
  },
  'placeholder-unresolved': {
    severity: 'info',
    meaning:
      'The placeholder has no value in the cluster yet. Until it has one, only the [muster] section of the context is applied.',
  },
  'placeholder-without-cluster': {
    severity: 'error',
    meaning:
      'The placeholder needs a cluster, and this machine is not in one. The option or script that contains it is left out.',
  },
  'parameter-invalid': {
    severity: 'error',
    meaning: 'The parameter declaration is invalid. The parameter is treated as text, or the line is left out.',
  },
  'parameter-missing': {
    severity: 'error',
    isRefusal: true,
    meaning: 'The parameter has no value and no default. Nothing is applied until it is set.',
  },
  'parameter-refused': {
    severity: 'error',
    isRefusal: true,
    meaning:
      "The value does not match the parameter's type, or would be split into several values where it is substituted. Nothing is applied.",
  },
  'parameter-unknown': {
    severity: 'error',
    meaning: 'The parameter is not declared in [parameters]. The option that uses it is left out.',
  },
  'parameter-in-script': {
    severity: 'error',
    meaning: 'Values are never substituted into a script; scripts receive them as variables. The script is left out.',
  },
  'parameter-misplaced': {
    severity: 'error',
    meaning:
      'Parameters are substituted in plugin options, but not in [amiconfig], [muster] or the keys of a cloud-config.',
  },
  'parameter-in-boot-block': {
    severity: 'info',
    meaning:
      'The boot loader reads the user-data before parameters are substituted. Use "muster context user-data --format plain" to substitute them first.',
  },
  'parameter-unused': {
    severity: 'warning',
    meaning: 'The parameter is declared but never used.',
  },
  'key-without-effect': {
    severity: 'info',
    meaning: 'The key is accepted for compatibility with old contexts or cloud-init, and has no effect here.',
  },
  'key-ended': {
    severity: 'error',
    meaning: 'The key relies on a discontinued service or feature. The hint says what to use instead.',
  },
  'invalid-value': {
    severity: 'error',
    meaning: 'The value, or one entry of a list, is invalid and is left out. Everything else is used.',
  },
  'unusual-value': {
    severity: 'warning',
    meaning: 'The value is used as is, but is probably a mistake.',
  },
  'entry-ignored': {
    severity: 'warning',
    meaning: 'One entry of a list is invalid and is left out. The other entries are used.',
  },
  'list-blanks': {
    severity: 'info',
    meaning: 'List entries are separated by spaces instead of commas. They are still accepted.',
  },
  'not-expanded': {
    severity: 'warning',
    meaning: 'Variables and commands in the value are not expanded. The value is used literally.',
  },
  'plain-password': {
    severity: 'info',
    meaning: 'The context contains a plain-text password. You can use a hash instead.',
  },
  'ssh-key-invalid': {
    severity: 'warning',
    meaning: 'A key from the cloud is not an OpenSSH public key. It is not installed.',
  },
  'account-missing': {
    severity: 'warning',
    meaning:
      'A resource belongs to an account that the context does not create. It is left out on machines without that account.',
  },
  'program-missing': {
    severity: 'warning',
    meaning: 'A script calls a program that CernVM included, and that the context does not install.',
  },
  'software-unavailable': {
    severity: 'warning',
    meaning:
      'Muster cannot install the software on this distribution, or it cannot run on this processor. It is still configured, which only works if the image has a build that runs.',
  },
  'hostname-ignored': {
    severity: 'warning',
    meaning: 'A machine of a cluster gets its host name from the cluster. The one in the context is ignored.',
  },
  'no-hostname': {
    severity: 'warning',
    meaning: 'Neither the context nor the cloud provides a host name. The host name is left unchanged.',
  },
  conflict: {
    severity: 'error',
    meaning: 'Two settings for the same file, account, service or key conflict. The first one is used.',
  },
  'too-many-resources': {
    severity: 'error',
    isRefusal: true,
    meaning: 'The context has more resources than the limit allows. Nothing is applied.',
  },
} as const satisfies Readonly<Record<string, DiagnosticCodeInfo>>

/** A key of `DIAGNOSTIC_CODES`. */
export type DiagnosticCode = keyof typeof DIAGNOSTIC_CODES
