import { parseArgs } from 'node:util'

/** Text of `--help`. */
export const BUILD_HELP = `npm run build:bin [-- OPTIONS]

Builds each program as a single executable, with an SBOM and checksums, and the npm packages.
For system packages, container images and arm64, use "npm run build:release".

  --node FILE   Embed a Node binary that you have downloaded and verified (default: the one from npm);
                see docs/guides/operating/updates.md
  --check       Smoke-test the programs, and rebuild to verify that the build is reproducible
  --out DIR     Output folder (default: dist)
  --help        Show this help`

/** Options of `npm run build:bin`. */
export interface BuildOptions {
  readonly node: string | undefined
  readonly isChecked: boolean
  readonly out: string | undefined
  readonly isHelp: boolean
}

/** Parses the arguments. @returns the options, or an error message */
export function readBuildOptions(args: readonly string[]): BuildOptions | string {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        node: { type: 'string' },
        check: { type: 'boolean', default: false },
        out: { type: 'string' },
        help: { type: 'boolean', short: 'h', default: false },
      },
    })
    const { node, check, out, help } = values
    return { node, out, isChecked: check, isHelp: help }
  } catch (error) {
    if (error instanceof TypeError) return error.message
    throw error
  }
}
