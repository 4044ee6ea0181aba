/** The dashboard, built into dist/ui, from where each node serves it at /ui/. */
import path from 'node:path'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  base: '/ui/',
  build: {
    outDir: path.join(import.meta.dirname, '..', 'dist', 'ui'),
    emptyOutDir: true,
    target: 'es2023',
    // The content policy allows files of the node only: nothing is inlined.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
  },
  worker: { format: 'es' },
  // A program may serve the page below a path of its own. The node then changes index.html only.
  experimental: { renderBuiltUrl: (_file, { hostType }) => ({ relative: hostType !== 'html' }) },
  // While the page is worked on, a running node answers it.
  server: {
    proxy: {
      '/mgmt': {
        target: process.env.MPREG_MONITORING_URL ?? 'http://127.0.0.1:50000',
        changeOrigin: true,
      },
    },
  },
})
