/**
 * Holds the lowest version of the AI SDK that the guide names against the registry's packages.
 */
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'

/** The lowest version, with the oldest packages that fit it. */
const LOWEST = {
  ai: '7.0.171',
  '@ai-sdk/react': '4.0.177',
  '@ai-sdk/openai': '4.0.116',
  '@ai-sdk/anthropic': '4.0.103',
}
const NEWEST = { ai: '7', '@ai-sdk/react': '4', '@ai-sdk/openai': '4', '@ai-sdk/anthropic': '4' }
const TOO_OLD = { ai: '7.0.170' }

/** Returns a function that runs Node.js in a copy of the sources that has these packages. */
async function copyWith(dependencies: Record<string, string>) {
  const base = mkdtempSync(path.join(tmpdir(), 'mpreg-ai-'))
  onTestFinished(() => rmSync(base, { recursive: true, force: true }))
  const cwd = path.join(base, 'copy')
  symlinkSync(path.join(root, 'node_modules'), path.join(base, 'node_modules'))
  for (const folder of ['src', 'scripts', 'test/integrations/ai', 'test/support'])
    cpSync(path.join(root, folder), path.join(cwd, folder), { recursive: true })
  writeFileSync(path.join(cwd, 'package.json'), JSON.stringify({ type: 'module', dependencies }))
  const test = {
    testTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    experimental: { viteModuleRunner: false, nodeLoader: false },
  }
  writeFileSync(path.join(cwd, 'vitest.config.js'), `export default ${JSON.stringify({ test })}`)
  const env = { ...process.env, NODE_OPTIONS: '', SOURCES_BUNDLE: undefined }
  const run = (command: string, args: string[]) => promisify(execFile)(command, args, { cwd, env })
  await run('npm', ['install', '--ignore-scripts', '--legacy-peer-deps', '--no-audit', '--no-fund'])
  return (...args: string[]) => run(process.execPath, args)
}

it('names the lowest version in the guide', () => {
  // With a range in the manifest, npm would refuse MPREG beside an older `ai` that it never loads.
  expect(readFileSync(path.join(root, 'docs/build/ai-sdk.md'), 'utf8')).toContain(
    `\`ai\` ${LOWEST.ai}`,
  )
})

it.each([
  ['lowest', LOWEST],
  ['newest', NEWEST],
])('passes the tests of chats with the %s version', async (_, packages) => {
  const node = await copyWith(packages)
  const vitest = path.join(root, 'node_modules/vitest/vitest.mjs')
  const testing = node(
    vitest,
    'run',
    'ai/chat.system',
    'ai/conversations.system',
    'ai/whole-answers.system',
  )
  const { stderr, stdout } = await testing.catch((error) => error)
  expect(stdout, stderr).toMatch(/Test Files +3 passed \(3\)/)
})

it('refuses the version before it, and says what to install', async () => {
  const node = await copyWith(TOO_OLD)
  const serving = node('-e', "import('./src/ai.ts').then(({ serveChat }) => serveChat({}, {}))")
  await expect(serving).rejects.toThrow(
    `UnsupportedSdkError: mpreg/ai needs the package ai in version ${LOWEST.ai}`,
  )
})
