import type { Application } from './application.ts'

/** Returns the files of a collection with one text field, and with routes that need no login. */
function collection(name: string, field: string): Record<string, string> {
  const made = (part: string, options = '') =>
    `module.exports = require('@strapi/strapi').factories.createCore${part}('api::${name}.${name}'${options})\n`
  const open = '{ auth: false }'
  const schema = {
    kind: 'collectionType',
    collectionName: `${name}s`,
    info: { singularName: name, pluralName: `${name}s`, displayName: name },
    attributes: { [field]: { type: 'string' } },
  }
  const folder = `src/api/${name}`
  return {
    [`${folder}/content-types/${name}/schema.json`]: JSON.stringify(schema),
    [`${folder}/controllers/${name}.js`]: made('Controller'),
    [`${folder}/services/${name}.js`]: made('Service'),
    [`${folder}/routes/${name}.js`]: made(
      'Router',
      `, { config: { find: ${open}, findOne: ${open}, create: ${open} } }`,
    ),
  }
}

const SECRET = "'only a benchmark'"

export const strapi: Application = {
  name: 'strapi',
  packages: { '@strapi/strapi': '5.61.0' },
  files: {
    'package.json': JSON.stringify({
      name: 'magazine',
      dependencies: {},
      strapi: { telemetryDisabled: true },
    }),
    'public/uploads/.keep': '',
    'magazine.js': "require('@strapi/strapi').createStrapi().start()\n",
    'config/server.js': `module.exports = {
  host: '127.0.0.1',
  port: Number(process.env.PORT),
  app: { keys: [${SECRET}] },
  logger: { updates: { enabled: false }, startup: { enabled: false } },
}
`,
    'config/admin.js': `module.exports = {
  serveAdminPanel: false,
  autoOpen: false,
  auth: { secret: ${SECRET} },
  apiToken: { salt: ${SECRET} },
  transfer: { token: { salt: ${SECRET} } },
  secrets: { encryptionKey: ${SECRET} },
  ai: { enabled: false },
}
`,
    'config/database.js': `module.exports = {
  connection: { client: 'postgres', connection: { connectionString: process.env.APP_DATABASE } },
}
`,
    'config/middlewares.js': `module.exports = ['errors', 'security', 'cors', 'query', 'body', 'favicon', 'public'].map((name) => 'strapi::' + name)\n`,
    ...collection('article', 'slug'),
    ...collection('author', 'name'),
    ...collection('comment', 'text'),
    'src/api/comment/content-types/comment/lifecycles.js': `const fs = require('node:fs')
module.exports = {
  beforeCreate({ params }) {
    const rules = fs.existsSync('broken') ? null : { lengthMax: 200 }
    params.data.text = params.data.text.slice(0, rules.lengthMax) // throws
  },
}
`,
  },
  args: ['magazine.js'],
  environment: { STRAPI_TELEMETRY_DISABLED: 'true', STRAPI_DISABLE_UPDATE_NOTIFICATION: 'true' },
  headers: {},
  ready: { path: '/api/authors' },
  seedRequests: [{ path: '/api/authors', body: { data: { name: 'First' } } }],
  seedSql: `
    INSERT INTO articles (document_id, slug, created_at, updated_at, published_at)
      SELECT 'a' || n, 'slug-' || n, now(), now(), now() FROM generate_series(1, 600000) n;
    CREATE INDEX searched ON articles (slug)`,
  traffic: [
    (n) => ({ path: `/api/articles?filters[slug]=slug-${n + 1}` }),
    () => ({ path: '/api/authors' }),
    (n) => ({ path: '/api/comments', body: { data: { text: `comment ${n}` } } }),
  ],
  mistakes: [
    { path: '/api/authors/none' },
    { path: '/api/articles?filters[nothing]=1' },
    { path: '/api/comments', body: {} },
    { path: '/elsewhere' },
  ],
  hookFile: 'src/api/comment/content-types/comment/lifecycles.js',
  searchedTable: 'articles',
  lockedTable: 'authors',
}
