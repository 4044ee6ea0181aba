/** What run-vitest.ts asks for through the environment, in both configurations of Vitest. */
import { readFileSync } from 'node:fs'

const { MPREG_TEST_FILES, MPREG_TEST_WATCH } = process.env

export const watchingSetupFiles: readonly string[] = MPREG_TEST_WATCH
  ? ['scripts/testing/watch-file.ts', 'scripts/testing/measure-file.ts']
  : []

/** Starts the PostgreSQL server that the system tests and the long tests share. */
export const globalSetup = 'test/node/storage/shared-postgres.ts'

/** The files to run, if they have been chosen. They would not fit on every command line. */
export const chosenFiles: string[] | undefined = MPREG_TEST_FILES
  ? readFileSync(MPREG_TEST_FILES, 'utf8').split('\n')
  : undefined
