/**
 * Runs the files of docs/build/ai-sdk.md in the application of the tutorial, with the real Next.js
 * and Chromium. It downloads Next.js and the AI SDK.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { SignJWT } from 'jose'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { createPostgresServer } from '../../node/storage/postgres-server.ts'
import { startChromium } from '../../support/chromium.ts'
import { commandsWith, TutorialProject } from '../next/tutorial-project.ts'
import { NEVER, type Reply, startProvider } from './mock-provider.ts'
import { SECRET } from './real-model.ts'

const SESSION_SECRET = 'the secret with which this test signs its sessions'
const PACKAGES = ['ai', '@ai-sdk/react', '@ai-sdk/anthropic']
const TRACK: Reply = { blocks: [{ tool: 'track', input: { order: 7 } }] }
const say = (text: string): Reply => ({ blocks: [{ text }] })
const read = (name: string) => readFileSync(path.join(root, name), 'utf8')

let project: TutorialProject
let browser: Browser

beforeAll(async () => {
  const { devDependencies } = JSON.parse(read('package.json'))
  const packages = PACKAGES.map((name) => `${name}@${devDependencies[name]}`).join(' ')
  const commands = commandsWith('create-next-app').slice(0, -1)
  project = new TutorialProject()
  await project.setUp(
    commands.map((line) => line.replace(/^npm install .*/, `$& jose @types/node@26 ${packages}`)),
  )
  await project.run('rm -r app/report workflows')
  project.write({
    'tsconfig.json': project
      .read('tsconfig.json')
      .replace('"noEmit"', '"allowImportingTsExtensions": true, $&'),
    'lib/mpreg.ts': sampleWith('createNextNode'),
    'lib/chat.tsx': sampleWith('function ChatPage'),
    'lib/chat-page.tsx': sampleWith('function ConnectedChat'),
    'app/chat/page.tsx': `import { ConnectedChat } from '../../lib/chat-page'
export default function Page() {
  return <ConnectedChat id="first" />
}`,
  })
  browser = await startChromium()
}, 900_000)

afterAll(async () => {
  await browser?.close()
  project?.remove()
})

function sampleWith(text: string): string {
  const blocks = read('docs/build/ai-sdk.md').matchAll(/^```tsx?\n(.*?)^```$/gms)
  return Array.from(blocks, ([, block = '']) => block).find((code) => code.includes(text)) as string
}

/** Writes the guide's server, with a provider that sends its requests to the mock. */
function writeServer(baseURL: string, town = 'Oslo'): void {
  const provider = `createAnthropic(${JSON.stringify({ baseURL, apiKey: SECRET })})`
  const code = sampleWith('function addChat')
    .replace('{ anthropic }', '{ createAnthropic }')
    .replace('model: anthropic', `model: ${provider}`)
  project.write({ 'lib/chat-server.mts': code.replace('Oslo', town) })
}

async function openAs(sub: string, url: string): Promise<Page> {
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  const token = new SignJWT({ sub }).setProtectedHeader({ alg: 'HS256' }).setExpirationTime('1h')
  const value = await token.sign(Buffer.from(SESSION_SECRET))
  await context.addCookies([{ name: 'session', value, url }])
  const page = await context.newPage()
  await page.goto(`${url}/chat`, { timeout: 120_000 })
  return page
}

async function ask(page: Page, text: string): Promise<void> {
  await page.getByLabel('Message').fill(text, { timeout: 60_000 })
  await page.getByText('Send').click()
}

function shows(page: Page, ...texts: string[]): Promise<void> {
  return expect
    .poll(() => page.locator('form p, form [role=alert]').allTextContents())
    .toEqual(texts)
}

it('answers under next dev, through a reload of the page and an edit of a tool', async () => {
  const held = Promise.withResolvers<void>()
  const replies = [TRACK, { ...say('In Oslo.'), until: held.promise }, TRACK, say('In Rome.')]
  const { requests, url } = (await startProvider())('anthropic', replies)
  writeServer(url)
  await using server = await project.start('npm run dev', { SESSION_SECRET })
  onTestFinished(({ task }) => void (task.result?.errors && console.log(server.output())))
  const page = await openAs('ada', server.url)
  await ask(page, 'Where?')
  await shows(page, 'Where?', 'In Oslo.')

  writeServer(url, 'Rome')
  await page.reload()
  await shows(page, 'Where?', 'In Oslo.')
  held.resolve()
  await expect.poll(() => project.read('chats.db')).toContain('"isAnswering":false')
  await ask(page, 'And now?')
  await shows(page, 'Where?', 'In Oslo.', 'And now?', 'In Rome.')
  expect(requests).toHaveLength(4)
  expect(JSON.stringify(requests[3]).match(/7 is in \w+/g)).toEqual([
    '7 is in Oslo',
    '7 is in Rome',
  ])
  expect(server.output().match(/node started/g)).toHaveLength(1)
  expect(server.output()).not.toMatch(/ERROR|⨯/)
})

it.for([
  ['bundled', '{}'],
  ['external', "{ serverExternalPackages: ['mpreg'] }"],
] as const)('answers, stops and resumes under next start with MPREG %s', async ([user, config]) => {
  const { closedEarly, requests, url } = (await startProvider())('anthropic', [
    TRACK,
    { ...say('In Ro'), fault: 'cut' },
    say('In Oslo.'),
    { ...say('Because'), until: NEVER },
  ])
  writeServer(url)
  project.write({ 'next.config.ts': `export default ${config}` })
  const database = await createPostgresServer()
  onTestFinished(() => database.dispose())
  await database.start()
  const variables = { DATABASE_URL: database.url, SESSION_SECRET }
  expect(await project.run('npm run build', variables)).not.toMatch(/error|⚠|node started/i)
  await using server = await project.start('npx next start', variables)
  onTestFinished(({ task }) => void (task.result?.errors && console.log(server.output())))
  const page = await openAs(user, server.url)
  await ask(page, 'Where?')
  await shows(page, 'Where?', 'In Oslo.')
  await ask(page, 'Why?')
  await shows(page, 'Where?', 'In Oslo.', 'Why?', 'Because')
  await page.reload()
  await shows(page, 'Where?', 'In Oslo.', 'Why?', 'Because')
  await page.getByText('Stop').click()
  await expect.poll(() => closedEarly).toEqual([3])
  await expect.poll(() => page.getByText('Send').isEnabled()).toBe(true)
  await page.reload()
  await shows(page, 'Where?', 'In Oslo.', 'Why?', 'Because')
  expect(requests).toHaveLength(4)
})
