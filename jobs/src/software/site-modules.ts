/*
 * Scripts for a cluster load modules and login profiles, which put the site's Python before the job's. On the laptop those
 * lines have no effect, so the job's copy of a script activates its software again after each. Line numbers stay the same.
 */

/** The braces make it valid in a Makefile too. */
const REACTIVATE = `. "\${MUSTER_RUN}/program/shell/reactivate.sh"`
const LOADERS = [
  // The subcommands of Lmod and Environment Modules that load something, and Lmod's abbreviation.
  String.raw`module(?: +-[\w-]+){0,5} +(?:(?:try-)?(?:load|add)|swap|switch|restore|reset|reload|refresh|update|source)\b`,
  String.raw`ml +[\w$]`,
  'spack +load',
  String.raw`(?:source|\.) +[\w~/.$-]{0,100}(?:profile|bashrc)`,
]
/** A simple command. One in a pipe, with a nested substitution, or with an open quote is left alone. */
const LOADING_COMMAND = new RegExp(
  String.raw`(?<=(?:^|[;(]|\{ |&&|\|\||\bthen|\bdo|\belse)[ \t]{0,80})(?:${LOADERS.join('|')})` +
    String.raw`(?:>&\d|&>|\\\n|"[^"\n]{1,100}"|'[^'\n]{1,100}'|\$\([^()\n]{1,100}\)|[\w \t./+=@%:,~$\{\}>-]){0,1000}?(?=[ \t]{0,80}(?:$|;|&&|\|\||[ \t]#))`,
  'gm',
)
/** Its lines may be data. */
const HERE_DOCUMENT = /(?<!<)<<-? *["'\\]?([\w!-]+)["']?.*\n(?:.*\n){0,5000}?\t*\1$/gm
const LOGIN_HEADER = /^#!.*sh\b.* (?:-[a-z]*l[a-z]*|--login)\b.*\n(?:[ \t]*(?:#.*)?\n)*/

/** Returns shell commands in which the job's software stays ahead of the site's. */
export function keepSoftwareFirst(text: string): string {
  if (/^#!.*(csh|fish)\b/.test(text)) return text
  const documents = [...text.matchAll(HERE_DOCUMENT)].filter(([body]) => !/^#!.*sh\b/m.test(body))
  const isQuoted = (at: number) =>
    documents.some(({ index, 0: body }) => index < at && at < index + body.length) ||
    /["'#]/.test(text.slice(text.lastIndexOf('\n', at) + 1, at).replaceAll(/"[^"]*"|'[^']*'/g, ''))
  return text
    .replaceAll(LOADING_COMMAND, (command, at: number) =>
      isQuoted(at) ? command : `if ${command}; then ${REACTIVATE}; else ${REACTIVATE}; false; fi`,
    )
    .replace(LOGIN_HEADER, (header) => `${header}${REACTIVATE}; `)
}
