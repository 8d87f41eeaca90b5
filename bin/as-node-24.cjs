// Preloaded into npm by bootstrap.mjs. npm silently omits optional packages that do not support the Node.js on which
// it runs, such as the bundler's binary on Node.js 18. But the packages will run on the Node.js 24 that it installs.
Object.defineProperty(process, 'version', { value: 'v24.21.0' })
