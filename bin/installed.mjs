#!/usr/bin/env node
// The `muster` command of an installation from a git URL. npm builds bin/dist while it installs; see bootstrap.mjs.
import { existsSync } from 'node:fs'

const program = new URL('dist/muster.js', import.meta.url)

if (existsSync(program)) await import(program.href)
else {
  console.error(
    'This installation is incomplete: npm was interrupted, or told to run no scripts. In a clone, run bin/muster.',
  )
  console.error('Install it again with: npm install --global --install-links --ignore-scripts=false GIT_URL')
  process.exitCode = 78
}
