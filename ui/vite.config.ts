/** Builds the dashboard into dist/ui, from where every node serves it at /ui/. */
import path from 'node:path'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  base: '/ui/',
  build: {
    outDir: path.join(import.meta.dirname, '..', 'dist', 'ui'),
    emptyOutDir: true,
    target: 'es2023',
    // Inline nothing, because the content security policy only allows files served by the node.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
  },
  worker: { format: 'es' },
  // An application may serve the dashboard under its own path prefix. URLs outside index.html are
  // relative, so the node only has to rewrite that file.
  experimental: { renderBuiltUrl: (_file, { hostType }) => ({ relative: hostType !== 'html' }) },
  // During development, API requests are proxied to a running node.
  server: {
    proxy: {
      '/mgmt': {
        target: process.env.MPREG_MONITORING_URL ?? 'http://127.0.0.1:50000',
        changeOrigin: true,
      },
    },
  },
})
