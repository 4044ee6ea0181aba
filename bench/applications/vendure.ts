import type { Application, Ask } from './application.ts'

const query = (text: string): Ask => ({ path: '/shop-api', body: { query: text } })

export const vendure: Application = {
  name: 'vendure',
  packages: { '@vendure/core': '3.9.1' },
  files: {
    'shop.cjs': `const fs = require('node:fs')
const core = require('@vendure/core')
const isFirstStart = process.env.FIRST_START === 'true'

const stockLabels = {
  getStockLevel(_context, _variant, count) {
    const labels = fs.existsSync('broken') ? null : { some: 'IN_STOCK', none: 'SOLD_OUT' }
    return count > 0 ? labels.some : labels.none // throws
  },
}

async function fill(app) {
  const countries = [{ code: 'NO', name: 'Norway', zone: 'North' }]
  const empty = { shippingMethods: [], paymentMethods: [], collections: [] }
  const taxRates = [{ name: 'Full', percentage: 25 }]
  const data = { defaultLanguage: 'en', defaultZone: 'North', countries, taxRates, ...empty }
  await app.get(core.Populator).populateInitialData(data)
  const context = await app.get(core.RequestContextService).create({ apiType: 'admin' })
  for (const name of ['lamp', 'desk', 'chair', 'rug', 'shelf']) {
    const translations = [{ languageCode: 'en', name, slug: name, description: name }]
    const product = await app.get(core.ProductService).create(context, { translations })
    const variant = { productId: product.id, sku: name, price: 900, stockOnHand: 5, translations }
    await app.get(core.ProductVariantService).create(context, [variant])
  }
  console.log('filled')
}

core
  .bootstrap({
    apiOptions: { hostname: '127.0.0.1', port: Number(process.env.PORT) },
    authOptions: { superadminCredentials: { identifier: 'bench', password: 'only a benchmark' } },
    catalogOptions: { stockDisplayStrategy: stockLabels },
    dbConnectionOptions: { type: 'postgres', url: process.env.APP_DATABASE, synchronize: isFirstStart },
    paymentOptions: { paymentMethodHandlers: [] },
  })
  .then((app) => isFirstStart && fill(app))
`,
  },
  args: ['shop.cjs'],
  environment: { VENDURE_DISABLE_TELEMETRY: 'true' },
  headers: {},
  ready: query('{ productVariant: product(slug: "shelf") { variants { stockLevel } } }'),
  seedRequests: [],
  seedSql: `
    INSERT INTO product_variant_price ("currencyCode", "channelId", price)
      SELECT 'USD', 1, n FROM generate_series(1, 600000) n;
    DO $$ BEGIN
      EXECUTE format('ALTER INDEX %I RENAME TO searched', (SELECT indexname FROM pg_indexes
        WHERE tablename = 'product_variant_price' AND indexdef LIKE '%("variantId")'));
    END $$`,
  traffic: [
    () => query('query BySlug { product(slug: "desk") { id name } }'),
    (n) => query(`query Stock { product(id: ${1 + (n % 5)}) { variants { sku stockLevel } } }`),
    () => query('query Facets { facets { totalItems } }'),
  ],
  mistakes: [query('{ nothing }'), query('{'), query('{ me { id } }'), { path: '/elsewhere' }],
  hookFile: 'shop.cjs',
  searchedTable: 'product_variant_price',
  lockedTable: 'facet',
}
