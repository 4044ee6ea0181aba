/** Runs examples/nextjs-chat in Chromium. It downloads Next.js and the AI SDK. */
import { cpSync } from 'node:fs'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { COMPILE_MS_MAX, packInto, TutorialProject } from '../integrations/next/tutorial-project.ts'
import { startChromium } from '../support/chromium.ts'

it('calls its tool, and ends its answer after a reload', {
  timeout: 3 * COMPILE_MS_MAX,
}, async () => {
  const project = new TutorialProject()
  onTestFinished(() => project.remove())
  cpSync(path.join(root, 'examples/nextjs-chat'), project.folder, { recursive: true })
  packInto(project.folder)
  await project.run('npm install --prefer-offline')
  await using server = await project.start('npm run dev', {}, /node started|mpreg: |⨯/)
  expect(server.output()).toContain('node started')
  await using browser = await startChromium()
  const page = await browser.newPage()
  page.setDefaultTimeout(COMPILE_MS_MAX)
  await page.goto(server.url)
  await page.getByLabel('Message').fill('Where is order 7?')
  await page.getByText('Send').click()
  await page.getByText('Order 7 is in Oslo.').waitFor()
  await page.reload()
  await page.getByText(/^Order 7 is in Oslo.*still ends.$/).waitFor()
  await project.run('npx --no -- tsc --noEmit --strict')
})
