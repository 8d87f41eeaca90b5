import { join } from 'node:path'
import react from '@vitejs/plugin-react'
import { defineConfig, type Plugin } from 'vite'
import { compressFiles } from './build/compress-files.ts'
import { renderHelp } from './build/help-pages.ts'

/** Coordinator URL for the Vite development server's proxy. */
const COORDINATOR = 'http://127.0.0.1:8080'

/** Adds the documentation as pages under `/help/`. */
function help(): Plugin {
  return {
    name: 'muster-help',
    apply: 'build',
    generateBundle() {
      for (const { path, content } of renderHelp(join(import.meta.dirname, '../..'))) {
        this.emitFile({ type: 'asset', fileName: `help/${path}`, source: content })
      }
    },
  }
}

/** Compresses the build output, including copied files. */
function compress(): Plugin {
  return {
    name: 'muster-compress',
    apply: 'build',
    closeBundle: () => compressFiles(join(import.meta.dirname, 'dist')),
  }
}

export default defineConfig({
  plugins: [react(), help(), compress()],
  // The coordinator's Content Security Policy forbids `data:` scripts and styles, so nothing is inlined.
  build: {
    assetsInlineLimit: 0,
    sourcemap: false,
    target: 'es2023',
    chunkSizeWarningLimit: 900,
    // What every page needs goes into one file, which compresses better than dozens of small ones.
    rolldownOptions: { output: { codeSplitting: { groups: [{ name: 'shell', tags: ['$initial'] }] } } },
  },
  worker: { format: 'es' },
  server: { proxy: { '/api': COORDINATOR, '/.well-known': COORDINATOR } },
})
