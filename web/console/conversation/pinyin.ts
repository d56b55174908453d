// Pinyin search without a dictionary: browsers sort Chinese characters by reading, so a character's syllable is that
// of the last boundary that sorts before it.

/** The first character of each syllable, in the order of the pinyin collation. `v` is ü, as on a keyboard. */
const BOUNDARIES = parse(`
  吖a哎ai安an肮ang凹ao八ba掰bai扳ban邦bang勹bao卑bei奔ben崩beng逼bi边bian灬biao憋bie玢bin冫bing拨bo
  逋bu嚓ca猜cai参can仓cang操cao册ce岑cen噌ceng叉cha拆chai觇chan伥chang抄chao车che抻chen柽cheng吃chi充chong抽chou
  出chu揣chuai巛chuan疮chuang吹chui春chun踔chuo呲ci匆cong凑cou粗cu汆cuan崔cui村cun搓cuo哒da呆dai丹dan当dang刀dao
  得de灯deng氐di嗲dia掂dian刁diao爹die丁ding丢diu东dong都dou嘟du端duan堆dui吨dun多duo婀e诶ei恩en儿er
  发fa帆fan匚fang飞fei分fen丰feng缶fou夫fu旮ga该gai甘gan冈gang皋gao戈ge给gei根gen庚geng工gong勾gou估gu
  瓜gua乖guai关guan光guang归gui丨gun呙guo哈ha咳hai顸han夯hang蒿hao诃he黑hei痕hen亨heng轰hong侯hou乎hu花hua
  怀huai欢huan肓huang灰hui昏hun耠huo丌ji加jia戋jian江jiang艽jiao阶jie巾jin京jing冂jiong纠jiu居ju娟juan噘jue军jun
  咔ka开kai刊kan康kang尻kao苛ke肯ken吭keng空kong抠kou刳ku夸kua蒯kuai宽kuan匡kuang亏kui坤kun扩kuo垃la来lai
  兰lan啷lang捞lao仂le雷lei塄leng哩li俩lia奁lian良liang撩liao咧lie拎lin伶ling溜liu龙long娄lou噜lu驴lv娈luan
  掠lve抡lun罗luo妈ma埋mai颟man邙mang猫mao么me没mei门men虻meng咪mi宀mian喵miao乜mie民min名ming谬miu摸mo
  哞mou毪mu拿na乃nai囡nan囔nang孬nao疒ne馁nei恁nen能neng妮ni拈nian娘niang鸟niao捏nie您nin宁ning妞niu农nong
  耨nou奴nu女nv暖nuan疟nve挪nuo喔o讴ou趴pa拍pai潘pan乓pang抛pao呸pei喷pen怦peng丕pi偏pian剽piao氕pie
  姘pin乒ping钋po剖pou仆pu七qi掐qia千qian呛qiang悄qiao且qie亲qin青qing邛qiong丘qiu区qu悛quan炔que逡qun蚺ran
  禳rang娆rao惹re人ren扔reng日ri戎rong柔rou如ru阮ruan蕤rui闰run若ruo仨sa塞sai三san桑sang搔sao色se森sen
  僧seng杀sha筛shai山shan伤shang捎shao奢she申shen升sheng尸shi收shou书shu刷shua衰shuai闩shuan双shuang水shui吮shun说shuo厶si
  忪song嗖sou苏su狻suan虽sui孙sun唆suo他ta胎tai坍tan汤tang涛tao忑te疼teng剔ti天tian佻tiao帖tie厅ting通tong
  偷tou凸tu湍tuan推tui吞tun乇tuo挖wa歪wai弯wan尢wang危wei温wen翁weng挝wo乌wu夕xi呷xia仙xian乡xiang枭xiao
  些xie心xin星xing凶xiong休xiu吁xu轩xuan削xue勋xun丫ya恹yan央yang幺yao掖ye一yi因yin应ying哟yo佣yong优you
  纡yu鸢yuan曰yue晕yun匝za灾zai糌zan赃zang遭zao则ze贼zei怎zen增zeng扎zha斋zhai沾zhan张zhang钊zhao蜇zhe贞zhen
  争zheng之zhi中zhong州zhou朱zhu抓zhua拽zhuai专zhuan妆zhuang隹zhui肫zhun拙zhuo孜zi宗zong邹zou租zu钻zuan嘴zui尊zun嘬zuo
`)
/** Common readings other than the one by which a character is sorted. */
const OTHER_READINGS = new Map(
  parse(`
  重chong行hang长chang还huan地di调tiao会kuai乐yue便pian差chai了liao得dei都du觉jiao率shuai省xing属zhu校jiao朝zhao藏zang
  单shan曾zeng解xie区ou仇qiu查zha朴piao沈shen翟zhai谁shui佛fo弹tan粘nian薄bo壳ke模mu传zhuan系ji着zhao降xiang厦xia匙chi
`),
)
const HAN = /[\u4e00-\u9fff]/
const collator = new Intl.Collator('zh-u-co-pinyin')
const readings = new Map<string, string[]>()

/**
 * Whether the text contains characters that the query spells out (`tuihuo`), starts to spell (`tuih`) or abbreviates
 * (`th`).
 */
export function matchesPinyin(text: string, query: string): boolean {
  // Input methods separate syllables with apostrophes while they compose.
  const letters = query.toLowerCase().replaceAll("'", '')
  if (!/^[a-z]/.test(letters) || !HAN.test(text)) return false
  // The positions in the query where a partial match of the preceding characters ends.
  let reached = new Set<number>()
  for (const char of text) {
    const next = new Set<number>()
    for (const at of reached.add(0)) {
      for (const reading of readingsOf(char)) {
        if (reading.startsWith(letters.slice(at))) return true
        if (letters.startsWith(reading, at)) next.add(at + reading.length)
        if (letters[at] === reading[0]) next.add(at + 1)
      }
    }
    reached = next
  }
  return false
}

function readingsOf(char: string): string[] {
  if (!HAN.test(char)) return [char.toLowerCase()]
  let found = readings.get(char)
  if (!found) {
    found = [sortedReading(char), OTHER_READINGS.get(char)].filter(reading => reading !== undefined)
    readings.set(char, found)
  }
  return found
}

function sortedReading(char: string): string | undefined {
  let [low, high] = [0, BOUNDARIES.length]
  while (high - low > 1) {
    const middle = (low + high) >> 1
    if (collator.compare(BOUNDARIES[middle]?.[0] ?? '', char) <= 0) low = middle
    else high = middle
  }
  return BOUNDARIES[low]?.[1]
}

function parse(table: string): [char: string, reading: string][] {
  return Array.from(table.matchAll(/([^\sa-z])([a-z]+)/g), ([, char = '', reading = '']) => [char, reading])
}
