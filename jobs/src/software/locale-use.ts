import { type CommandScan, withoutComments } from '../laptop/scripts.ts'

/**
 * What shows that a job's result depends on a part of the locale, or on the time zone. It matters only on a worker that
 * lacks hers and cannot build it, where every other job still runs. R is absent, because it brings its own collation.
 */
const USES = {
  LC_COLLATE: /(?<![\w.$-])(sort(?! +-[a-z]*[nghRV])|comm|join)(?=\s|$)/m,
  LC_NUMERIC: /(?<![\w.$-])(sort +-[a-z]*[ngh]|[gm]?awk\s|printf .{0,200}%[\d.']{0,9}[fge]|seq .{0,40}\d[.,]\d)/,
  LC_TIME: /(?<![\w.$-])date .{0,80}%[aAbBcxX]/,
  TZ: /(?<![\w.$-])date .{0,80}(-d|--date)/,
} as const
const CALLS_LOCALE = /\b(setlocale|strcoll|strxfrm)\(|std::locale\(""\)/
const CONVERTS_TIME = /\b(fromtimestamp|localtime|mktime|astimezone|as\.POSIX[cl]t)\(/

/** Returns the variables that the job's result depends on, unless its own scripts set them. */
export function listLocaleUses({ commands, sources }: CommandScan): readonly string[] {
  const shell = commands.join('\n')
  const code = [shell, ...sources.map(({ text }) => withoutComments(text))].join('\n')
  const isUsed = ([name, pattern]: readonly [string, RegExp]) =>
    (pattern.test(shell) || (name === 'TZ' ? CONVERTS_TIME : CALLS_LOCALE).test(code)) &&
    !new RegExp(`\\b(${name}${name === 'TZ' ? '' : '|LC_ALL'})=`).test(shell)
  return Object.entries(USES)
    .filter(isUsed)
    .map(([name]) => name)
}
