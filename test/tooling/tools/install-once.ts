/**
 * Installs the dependencies of a manifest into a folder, unless that has been done. Test files run
 * side by side, and two installations into one folder would leave broken packages.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { withLock } from '../../../scripts/bootstrap.mjs'

const [stamp = '', manifest = ''] = process.argv.slice(2)
const folder = path.dirname(stamp)

await withLock(path.join(folder, 'install.lock'), async () => {
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === manifest) return
  // npm takes a package for installed even if an interrupted run has written only a part of it.
  for (const left of [stamp, 'node_modules'])
    rmSync(path.resolve(folder, left), { recursive: true, force: true })
  writeFileSync(path.join(folder, 'package.json'), manifest)
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts'], { cwd: folder })
  writeFileSync(stamp, manifest)
})
