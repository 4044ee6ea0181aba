import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

/**
 * Makes the build of a temporary checkout emit its files without checking their types, which would
 * take most of its time. `npm run check` checks the same sources.
 */
export function skipTypeCheck(checkout: string): void {
  const file = path.join(checkout, 'tsconfig.build.json')
  const config = JSON.parse(readFileSync(file, 'utf8')) as { compilerOptions: object }
  const compilerOptions = { ...config.compilerOptions, noCheck: true, checkers: 1 }
  writeFileSync(file, JSON.stringify({ ...config, compilerOptions }))
}
