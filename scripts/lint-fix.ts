/** `npm run lint:fix`: formats the code, sorts imports, applies safe fixes, and wraps comments. */
import { spawnSync } from 'node:child_process'

const files = process.argv.slice(2)
const steps = [
  ['node_modules/@biomejs/biome/bin/biome', 'check', '--write', ...files],
  ['scripts/comment-width.ts', '--write', ...files],
]
for (const step of steps) {
  if (spawnSync(process.execPath, step, { stdio: 'inherit' }).status !== 0) process.exitCode = 1
}
