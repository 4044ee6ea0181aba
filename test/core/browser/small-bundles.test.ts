/** A page that only calls, subscribes and follows jobs does not bundle the workflow engine. */
import { expect, it } from 'vitest'
import { browserBundle } from '../../support/browser-bundle.ts'

const ENGINE = /^src\/jobs\/(?:workflows\/|api\/|client\/consumer)/
const LIBRARIES = ['react', 'react/jsx-runtime', 'zod']

it.for([
  {
    page: 'the lite client with jobs',
    source: "export { connectWithJobs } from 'mpreg/lite'",
    bytesMax: 52_000,
    gzipBytesMax: 19_500,
  },
  {
    page: 'the same with a contract and the errors of jobs',
    source: `export { connectWithJobs } from 'mpreg/lite'
      export { defineContract, JobFailedError } from 'mpreg/client'`,
    bytesMax: 68_000,
    gzipBytesMax: 25_000,
  },
  {
    page: 'a chat on the lite hooks',
    source: `export { createLiteHooks } from 'mpreg/react'
      export { openChat } from 'mpreg/ai/client'`,
    bytesMax: 69_000,
    gzipBytesMax: 26_000,
  },
  {
    page: 'the page of the tutorial',
    source: "export { default } from './examples/nextjs/app/report/page.tsx'",
    bytesMax: 78_000,
    gzipBytesMax: 28_500,
  },
])('$page is small, and has no workflow engine', async ({ page, source, ...limits }) => {
  const { bytes, files, gzipBytes, imports } = await browserBundle(source, LIBRARIES)
  console.info(`${page}: ${bytes} bytes minified, ${gzipBytes} compressed`)
  expect(imports.filter((name) => !LIBRARIES.includes(name))).toEqual([])
  expect(files).toContain('src/jobs/client/job-handle.ts')
  expect(files.filter((file) => ENGINE.test(file))).toEqual([])
  expect(bytes).toBeLessThan(limits.bytesMax)
  expect(gzipBytes).toBeLessThan(limits.gzipBytesMax)
})

it('a page that only calls and subscribes has no code for jobs', async () => {
  const { files } = await browserBundle("export { connect } from 'mpreg/lite'")
  expect(files).toContain('src/node/client/lite-client.ts')
  expect(files.filter((file) => file.startsWith('src/jobs/'))).toEqual([])
})

it('the full hooks keep the engine, because their client can define workflows', async () => {
  const { files } = await browserBundle("export { createHooks } from 'mpreg/react'", LIBRARIES)
  expect(files.filter((file) => ENGINE.test(file))).toContain('src/jobs/workflows/execution.ts')
})
