/** The setup files that scripts/test.ts asks for, in both configurations of Vitest. */
export const watchingSetupFiles: readonly string[] = [
  ...(process.env.MPREG_TEST_WATCH ? ['scripts/testing/watch-file.ts'] : []),
  ...(process.env.TEST_TIMES ? ['scripts/testing/measure-file.ts'] : []),
]
