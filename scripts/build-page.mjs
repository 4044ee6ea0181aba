/**
 * Builds the dashboard into dist/ui, from where each node serves it at /ui/. `npm run build` does
 * it for the package, and a node in a checkout when somebody opens its page. One process builds at
 * a time, and the page that others are serving stays whole meanwhile.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import path from 'node:path'
import { importSources, root, withLock } from './bootstrap.mjs'

const dist = path.join(root, 'dist')
// Whoever finds that folder takes its modules for granted.
if (!existsSync(dist)) importSources()
mkdirSync(dist, { recursive: true })

await withLock(path.join(dist, '.ui.lock'), async () => {
  const { build } = await import('vite')
  const fresh = path.join(dist, `ui.${process.pid}`)
  try {
    await build({
      configFile: path.join(root, 'ui', 'vite.config.ts'),
      logLevel: 'warn',
      build: { outDir: fresh },
    })
    rmSync(path.join(dist, 'ui'), { recursive: true, force: true })
    renameSync(fresh, path.join(dist, 'ui'))
  } finally {
    rmSync(fresh, { recursive: true, force: true })
  }
})
