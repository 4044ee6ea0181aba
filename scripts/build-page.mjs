/**
 * Builds the dashboard into dist/ui, from where every node serves it at /ui/. `npm run build` runs
 * this script for the package, and a node in a checkout runs it when a user opens the dashboard.
 * Only one process builds at a time, and the files that other processes are serving stay intact
 * during the build.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import path from 'node:path'
import { importSources, root, withLock } from './bootstrap.mjs'

// With any other value, such as that of a test runner, Vite makes a larger build for debugging.
process.env.NODE_ENV = 'production'

const dist = path.join(root, 'dist')
// Other code assumes that dist/ contains the package's entry modules if the folder exists.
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
