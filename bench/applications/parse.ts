import type { Application } from './application.ts'

export const parse: Application = {
  name: 'parse',
  packages: { 'parse-server': '9.13.0' },
  files: {
    'cloud.cjs': `const fs = require('node:fs')
Parse.Cloud.beforeSave('Loan', function setDueDays(request) {
  const terms = fs.existsSync('broken') ? null : { days: 21 }
  request.object.set('dueDays', terms.days) // throws
})
`,
    'options.cjs': `module.exports = {
  appId: 'library',
  masterKey: 'master key of the benchmark',
  maintenanceKey: 'maintenance key of the benchmark',
  host: '127.0.0.1',
  port: Number(process.env.PORT),
  serverURL: 'http://127.0.0.1:' + process.env.PORT + '/parse',
  databaseURI: process.env.APP_DATABASE,
  cloud: './cloud.cjs',
  allowClientClassCreation: true,
  logLevel: 'error',
  logsFolder: null,
}
`,
  },
  args: ['../node_modules/parse-server/bin/parse-server', 'options.cjs'],
  environment: {},
  headers: { 'x-parse-application-id': 'library' },
  ready: { path: '/parse/health' },
  seedRequests: [
    { path: '/parse/classes/Book', body: { isbn: 'first', title: 'First' } },
    { path: '/parse/classes/Shelf', body: { room: 'East' } },
    { path: '/parse/classes/Loan', body: { reader: 'first' } },
  ],
  seedSql: `
    INSERT INTO "Book" ("objectId", "createdAt", "updatedAt", isbn, title)
      SELECT 'b' || n, now(), now(), 'isbn-' || n, 'Title ' || n FROM generate_series(1, 600000) n;
    CREATE INDEX searched ON "Book" (isbn)`,
  traffic: [
    (n) => ({ path: `/parse/classes/Book?where={"isbn":"isbn-${n + 1}"}` }),
    () => ({ path: '/parse/classes/Shelf' }),
    (n) => ({ path: '/parse/classes/Loan', body: { reader: `reader ${n}` } }),
  ],
  mistakes: [
    { path: '/parse/classes/Book/none' },
    { path: '/parse/classes/Book?where={' },
    { path: '/parse/classes/Loan', body: { reader: 7 } },
    { path: '/elsewhere' },
  ],
  hookFile: 'cloud.cjs',
  searchedTable: 'Book',
  lockedTable: '"Shelf"',
}
