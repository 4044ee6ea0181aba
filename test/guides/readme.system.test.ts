/** Runs the README's program as its reader would. */
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { PageProject } from './page-project.ts'

const project = await PageProject.open('README.md', [])

afterAll(() => project.close())

describe("the README's workflow", () => {
  it('prints what the page shows', async () => {
    expect(await project.run('node', 'order.mts')).toBe(project.block('output'))
  })

  it.runIf(isPostgresNeeded)('does the same on PostgreSQL', async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const printed = await project.shell(`DATABASE_URL='${server.url}' node order.mts`)
    expect(printed).toBe(project.block('output'))
  })
})
