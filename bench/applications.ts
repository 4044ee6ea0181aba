/**
 * Public applications from npm under `mpreg/register`: their answers, their cost and their faults.
 */
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { packCheckout } from '../test/tooling/packed.ts'
import { compare } from './applications/comparison.ts'
import { findFaults } from './applications/faults.ts'
import { parse } from './applications/parse.ts'
import { Project } from './applications/project.ts'
import { strapi } from './applications/strapi.ts'
import { vendure } from './applications/vendure.ts'
import type { BenchOptions } from './options.ts'
import { Report } from './report.ts'

export async function benchApplications({ only = '', runs }: BenchOptions): Promise<void> {
  const report = new Report('applications')
  await forEachProject(only, (project) => compare(project, runs, report))
  report.print()
}

/** `--only` takes an application, which may be followed by a fault, as in `parse:lock`. */
export function benchApplicationFaults({ only = '' }: BenchOptions): Promise<void> {
  const [application = '', fault] = only.split(':')
  return forEachProject(application, (project) => findFaults(project, fault))
}

async function forEachProject(only: string, passes: (project: Project) => Promise<boolean>) {
  const packed = process.env.MPREG_TEST_TARBALL === undefined ? packCheckout() : undefined
  if (packed !== undefined) process.env.MPREG_TEST_TARBALL = packed.tarball
  const postgres = await createPostgresServer()
  try {
    await postgres.start()
    for (const application of [vendure, parse, strapi].filter(({ name }) => name.includes(only))) {
      const project = new Project(application, postgres.url)
      try {
        await project.seed()
        if (!(await passes(project))) process.exitCode = 1
      } finally {
        project.close()
      }
    }
  } finally {
    await postgres.dispose()
    packed?.remove()
  }
}
