// Builds the committed web/dist: the pages, the loader, and the list of the files that the binary embeds.
// The output is reproducible from the sources and the lockfile. `--check` verifies that web/dist is up to date.
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { extname, join, resolve } from 'node:path'
import { build } from 'vite'

const WEB = resolve(import.meta.dirname, '..')
const DIST = join(WEB, 'dist')
const TABLE = 'assets.txt'
const PAGES = ['widget', 'console', 'admin', 'admin/preview', 'cluster', 'docs', 'demo']
const TYPES = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.webp': 'image/webp',
  '.woff2': 'font/woff2',
  '.wasm': 'application/wasm',
  '.tgz': 'application/gzip',
}

const filesIn = directory =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .sort()

/** Returns the file's line in the list that web/build.rs reads. */
function row(outDir, file) {
  const extension = extname(file)
  const type = TYPES[extension]
  if (!type) throw new Error(`${file}: add its extension to TYPES in scripts/build.mjs`)
  const hash = createHash('sha256')
    .update(readFileSync(join(outDir, file)))
    .digest('hex')
    .slice(0, 16)
  return `/${file} ${hash} ${type}\n`
}

async function buildInto(outDir) {
  const quiet = { logLevel: 'warn' }
  for (const page of PAGES) {
    // Build each page separately, so that it loads only the code that it needs, in fewer chunks.
    const input = { [page.replace('/', '-')]: join(WEB, page, 'index.html') }
    await build({ ...quiet, configFile: join(WEB, 'vite.config.ts'), build: { outDir, rolldownOptions: { input } } })
  }
  for (const script of ['loader', 'loader/launcher', 'console/notifications', 'manual']) {
    await build({ ...quiet, configFile: join(WEB, script, 'vite.config.ts'), build: { outDir } })
  }
  // Installed apps keep the URLs of the manifest and its icons, so their names have no hash.
  for (const path of ['console/manifest.json', 'console/icons']) {
    cpSync(join(WEB, path), join(outDir, path), { recursive: true })
  }
  // Nodes serve every version of the widget's package, so that `npm ci` keeps working after an upgrade.
  for (const name of Object.keys(JSON.parse(readFileSync(join(WEB, 'npm/releases/integrity.json'), 'utf8')))) {
    cpSync(join(WEB, 'npm/releases', name), join(outDir, 'widget', name))
  }
  const rows = filesIn(outDir).map(file => row(outDir, file))
  writeFileSync(join(outDir, TABLE), rows.join(''))
}

function differences(fresh, committed) {
  const names = new Set([...filesIn(fresh), ...filesIn(committed)])
  const read = (directory, file) => {
    try {
      return readFileSync(join(directory, file))
    } catch {
      return Buffer.alloc(0)
    }
  }
  return [...names].filter(file => !read(fresh, file).equals(read(committed, file)))
}

const fresh = mkdtempSync(join(tmpdir(), 'everdesk-web-'))
try {
  await buildInto(fresh)
  if (process.argv.includes('--check')) {
    const changed = differences(fresh, DIST)
    if (changed.length) {
      console.error(`web/dist is out of date; run \`make web\` and commit it:\n  ${changed.join('\n  ')}`)
      process.exitCode = 1
    }
  } else {
    rmSync(DIST, { recursive: true, force: true })
    mkdirSync(DIST)
    for (const name of readdirSync(fresh)) cpSync(join(fresh, name), join(DIST, name), { recursive: true })
  }
} finally {
  rmSync(fresh, { recursive: true, force: true })
}
