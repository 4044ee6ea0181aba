/** Runs the guide's example of two databases. */
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/postgres.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { PageProject } from './page-project.ts'

async function database(): Promise<string> {
  const server = await createPostgresServer()
  onTestFinished(() => server.dispose())
  await server.start()
  return server.url
}

async function jobsIn(clusterId: string, databaseUrl: string): Promise<string[]> {
  const client = await connect({ clusterId, databaseUrl })
  const { jobs } = await client.jobs.list('invoices')
  await client.close()
  return jobs.map(({ job_id }) => job_id)
}

it.runIf(isPostgresNeeded)('keeps the jobs of each customer in one of two databases', async () => {
  const [east, west] = [await database(), await database()]
  const project = await PageProject.open('docs/reference/deployment.md', [])
  onTestFinished(() => project.close())
  const urls = `export EAST_URL=${east} WEST_URL=${west}`
  for (const line of project.block('sh', 'worker.mjs').trim().split('\n')) {
    const worker = project.start('sh', '-c', `${urls}; exec env ${line.replace(/ &$/, '')}`)
    await worker.printed(/ready/)
  }

  for (const _time of ['first', 'again'])
    expect(await project.shell(`${urls}; node bill.mjs`)).toBe(project.block('text', 'acme'))
  expect(await jobsIn('east', east)).toEqual(['2027-01-acme'])
  expect(await jobsIn('west', west)).toEqual(['2027-01-globex'])
})
