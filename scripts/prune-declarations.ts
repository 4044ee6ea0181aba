/** Removes the declaration files that no entry point refers to. They are half of all files. */
import { existsSync, globSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import path from 'node:path'
import { root } from './bootstrap.mjs'

const RELATIVE_IMPORTS = /(?:from |import\(|import )['"](\.[^'"]+)\.[jt]s['"]/g

export function pruneDeclarations(dist: string): void {
  const manifest = readFileSync(path.join(root, 'package.json'), 'utf8')
  const entries = manifest.matchAll(/"\.\/dist\/([^"]+\.d\.ts)"/g)
  const reached = new Set(Array.from(entries, ([, name]) => path.join(dist, name as string)))
  for (const file of reached) {
    for (const [, name] of readFileSync(file, 'utf8').matchAll(RELATIVE_IMPORTS)) {
      // A sample in a comment may name a file that does not exist.
      const imported = path.join(file, '..', `${name}.d.ts`)
      if (existsSync(imported)) reached.add(imported)
    }
  }
  for (const name of globSync('**/*.d.ts', { cwd: dist })) {
    const file = path.join(dist, name)
    if (reached.has(file)) continue
    rmSync(file)
    for (let folder = path.dirname(file); readdirSync(folder).length === 0;) {
      rmdirSync(folder)
      folder = path.dirname(folder)
    }
  }
}
