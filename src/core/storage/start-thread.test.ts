import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

it.each([
  [['--import', './my preload.cjs', '--conditions=own', '--stack-size=900'], ''],
  [['--require=./my preload.cjs', '-C', 'own'], ''],
  [[], '--conditions own -r "./my preload.cjs" --no-deprecation'],
])('starts a thread without the preloads of %j and %j', async (words, NODE_OPTIONS) => {
  const cwd = mkdtempSync(join(tmpdir(), 'mpreg-thread-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const files = {
    'package.json': JSON.stringify({ imports: { '#own': { own: './own.mjs' } } }),
    'my preload.cjs': "console.log('preloaded')",
    'own.mjs': "console.log('resolved')",
    'thread.mjs': "import '#own'",
    'main.mjs': `import { startThread } from '${new URL('./start-thread.ts', import.meta.url)}'
      startThread(new URL('./thread.mjs', import.meta.url))`,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const options = { cwd, env: { NODE_OPTIONS } }
  const { stdout } = await promisify(execFile)(process.execPath, [...words, 'main.mjs'], options)
  expect(stdout).toBe('preloaded\nresolved\n')
})
