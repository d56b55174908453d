import { useState } from 'preact/hooks'
import type { Queue } from '../npm/index.d.ts'
import bag from './pictures/bag.svg'
import cup from './pictures/cup.svg'
import lantern from './pictures/lantern.svg'
import pack from './pictures/pack.svg'
import stove from './pictures/stove.svg'
import tent from './pictures/tent.svg'
import './shop.css'
import { type Language, type Texts, texts } from './texts.ts'

type ProductName = keyof Texts['products']
const PRODUCTS: readonly {
  name: ProductName
  picture: string
  price: number
  section: 'tents' | 'cooking' | 'sleeping'
}[] = [
  { name: 'tent', picture: tent, price: 289, section: 'tents' },
  { name: 'bag', picture: bag, price: 149, section: 'sleeping' },
  { name: 'pack', picture: pack, price: 129, section: 'tents' },
  { name: 'stove', picture: stove, price: 54, section: 'cooking' },
  { name: 'lantern', picture: lantern, price: 39, section: 'sleeping' },
  { name: 'cup', picture: cup, price: 12, section: 'cooking' },
]
const SECTIONS = ['tents', 'sleeping', 'cooking'] as const

/** Keeps the sub-path of a proxy, and the `lang` and `nodes` parameters. */
const consolePage = () => `../console/${location.search}`

function withLanguage(language: Language) {
  const query = new URLSearchParams(location.search)
  query.set('lang', language)
  return `?${query}`
}

export function Shop({ language, site, chat }: { language: Language; site: string; chat: Queue }) {
  const text = texts[language]
  const [cart, setCart] = useState<readonly ProductName[]>([])
  const [section, setSection] = useState<(typeof SECTIONS)[number] | null>(null)
  const price = new Intl.NumberFormat(language, { style: 'currency', currency: 'EUR', maximumFractionDigits: 0 })
  const other: Language = language === 'en' ? 'zh-CN' : 'en'
  return (
    <>
      <aside class="demo-intro">
        <p>
          <b>{text.note}</b> {text.steps.replace('{site}', () => site)}
        </p>
        <a href={consolePage()} target="_blank" rel="noopener">
          {text.openConsole}
        </a>
      </aside>
      <header class="topbar">
        <a class="logo" href="#top">
          pinemoss
        </a>
        <nav>
          {SECTIONS.map(each => (
            <button
              type="button"
              key={each}
              aria-pressed={section === each}
              onClick={() => setSection(section === each ? null : each)}
            >
              {text[each]}
            </button>
          ))}
        </nav>
        <a class="other-language" href={withLanguage(other)} lang={other} hreflang={other}>
          {other === 'en' ? 'English' : '中文'}
        </a>
        <output class="cart">
          {text.cart} <b>{cart.length}</b>
        </output>
      </header>
      <main id="top">
        <section class="hero">
          <div>
            <h1>{text.headline}</h1>
            <p>{text.intro}</p>
            <a class="button" href="#new">
              {text.shopNow}
            </a>
          </div>
          <img src={tent} alt="" />
        </section>
        <section id="new">
          <h2>{text.newThisWeek}</h2>
          <ul class="articles">
            {PRODUCTS.filter(each => !section || each.section === section).map(({ name, picture, price: amount }) => {
              const [title = '', description] = text.products[name]
              const isAdded = cart.includes(name)
              return (
                <li key={name}>
                  <img src={picture} alt="" loading="lazy" />
                  <h3>{title}</h3>
                  <p>{description}</p>
                  <p class="price">{price.format(amount)}</p>
                  <div class="buttons">
                    <button
                      type="button"
                      class="button"
                      aria-pressed={isAdded}
                      onClick={() => setCart(isAdded ? cart.filter(each => each !== name) : [...cart, name])}
                    >
                      {isAdded ? text.added : text.add}
                    </button>
                    <button
                      type="button"
                      class="ask-link"
                      onClick={() => chat.push(['prefill', text.question.replace('{name}', title)])}
                    >
                      {text.ask}
                    </button>
                  </div>
                </li>
              )
            })}
          </ul>
        </section>
      </main>
      <footer class="footer">{text.footer}</footer>
    </>
  )
}
