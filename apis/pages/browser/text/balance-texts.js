/** UI strings for the balance. @satisfies {import('./texts.js').Texts} */
export const balanceTexts = {
  'balance.title': ['Balance', 'Balanço'],
  'balance.rows': ['{n} {row|rows}', '{n} {linha|linhas}'],
  'balance.rows.unknown': ['row count unavailable', 'número de linhas indisponível'],
  'balance.unpublished': ['Unpublished', 'Não publicadas'],
  'balance.in_flight': ['In flight', 'Em trânsito'],
  'balance.scheduled': ['Scheduled or in a wait', 'Agendadas ou em espera'],
  'balance.blocked': ['Blocked', 'Bloqueadas'],
  'balance.stored': ['Stored', 'Gravadas'],
  'balance.dead': ['Dead', 'Mortas'],
  'balance.walk': [
    'Publishing all rows of {table}: {rows} so far, {rate} per second.',
    'Publicando todas as linhas de {table}: {rows} até agora, {rate} por segundo.',
  ],
  'balance.walk.left': ['About {time} left.', 'Faltam cerca de {time}.'],
  'balance.retrying': ['Retrying', 'Em nova tentativa'],
  'balance.discarded': ['Discarded', 'Descartadas'],
  'balance.filtered': [
    'Outside a filter, and therefore not processed: {n} {row|rows}.',
    'Fora de um filtro e, por isso, sem processamento: {n} {linha|linhas}.',
  ],
  'balance.replaced': [
    'Replaced by a newer one: {n} {message|messages}.',
    'Com substituição por uma mais recente: {n} {mensagem|mensagens}.',
  ],
  'balance.away': ['Source API not responding', 'API da origem não responde'],
  'balance.unchecked': ['Not checked: no source API', 'Sem API para conferir'],
  'balance.moving': ['In progress', 'Em andamento'],
  'balance.balanced': ['Balanced', 'Confere'],
  'balance.changed': [
    '{n} changed {row|rows} not published yet',
    '{n} {linha alterada|linhas alteradas} ainda não {publicada|publicadas}',
  ],
  'balance.missing': ['{n} {row|rows} unaccounted for', '{n} {linha|linhas} sem destino conhecido'],
  'balance.too-many': ['{n} more {message|messages} than rows', '{n} {mensagem|mensagens} a mais do que linhas'],
  'balance.stopped': ['{n} {table|tables} stopped', '{n} {tabela parada|tabelas paradas}'],
  'balance.stopped.unusable': [
    '{table} is missing or cannot be a source. Correct the table or the config.',
    '{table} não existe ou não pode ser uma origem. Corrija a tabela ou a configuração.',
  ],
  'balance.stopped.not_attached': [
    '{table} is not attached. Attach it.',
    '{table} não está conectada. Conecte-a com o comando attach.',
  ],
  'balance.stopped.column': [
    '{table} lacks a column. Add it again, or correct the config.',
    'Falta uma coluna em {table}. Recrie a coluna ou corrija a configuração.',
  ],
  'balance.stopped.filter': [
    'The filter of {table} fails. Correct it in the config.',
    'O filtro de {table} falha. Corrija-o na configuração.',
  ],
  'balance.stopped.triggers': [
    'Changes of {table} are not recorded. Restore its triggers.',
    'As alterações de {table} não são registradas. Restaure os gatilhos da tabela.',
  ],
  'balance.stopped.permission': [
    'The source lacks a permission for {table}. Grant it.',
    'A origem não tem uma permissão necessária para {table}. Conceda a permissão.',
  ],
  'balance.stopped.policy': [
    'A policy could hide rows of {table}. Let the source see all of them.',
    'Uma política pode ocultar linhas de {table}. Permita que a origem veja todas elas.',
  ],
  'balance.stopped.locked': [
    'Another transaction has locked {table}. Wait for it, or end it.',
    'Outra transação bloqueou {table}. Aguarde o fim dela ou encerre-a.',
  ],
  'balance.stopped.failed': [
    '{table} cannot be published. Correct the error in the source database.',
    'Não é possível publicar {table}. Corrija o erro no banco de dados de origem.',
  ],
  'balance.different': ['{n} {row differs|rows differ}', '{n} {linha diverge|linhas divergem}'],
  'balance.drift': ['Copies whose columns differ from the source', 'Cópias cujas colunas diferem da origem'],
  'balance.verified': ['Comparison with the destination', 'Comparação com o destino'],
  'balance.verified.never': ['{table}: not compared yet.', '{table}: ainda não comparada.'],
  'balance.verified.at': ['{table}, compared on {time}:', '{table}, comparada em {time}:'],
  'balance.verified.equal': ['equal.', 'igual.'],
  'balance.verified.different': [
    '{missing} missing, {different} different, {surplus} surplus.',
    'ausentes: {missing}, diferentes: {different}, excedentes: {surplus}.',
  ],
  'balance.verified.dead': [
    '{n} of them {is a dead letter|are dead letters}.',
    '{n} {delas é uma mensagem morta|delas são mensagens mortas}.',
  ],
  'balance.verified.remedy': ['The command verify --repair corrects this.', 'O comando verify --repair corrige isso.'],
  'balance.verified.unfinished': ['Not all rows were compared:', 'Nem todas as linhas foram comparadas:'],
  'balance.announce.off': ['The balance has a difference.', 'O balanço tem uma diferença.'],
  'balance.lost': [
    'The database has gone back in time, and these counts with it. The command status says what is missing.',
    'O banco de dados voltou no tempo, e estas contagens também. O comando status informa o que falta.',
  ],
  'received.incomplete': ['May be incomplete', 'Pode estar incompleto'],
  'balance.none': ['No sources yet.', 'Nenhuma origem ainda.'],
  'balance.right': ['No missing messages found', 'Nenhuma mensagem faltando'],
  'balance.note.waiting': ['Waiting or running: {waiting}.', 'Em espera ou em execução: {waiting}.'],
  'balance.note.quiet': [
    'Idle. Queue: {primary}, waiting or running: {retries}, dead-letter queue: {dlq}.',
    'Sem atividade. Fila: {primary}, em espera ou em execução: {retries}, fila de mensagens mortas: {dlq}.',
  ],
  'balance.note.moving': [
    'Processing. Queue: {primary}, waiting or running: {retries}, dead-letter queue: {dlq}.',
    'Processando. Fila: {primary}, em espera ou em execução: {retries}, fila de mensagens mortas: {dlq}.',
  ],
  'balance.unknown': [
    'Also {n} dead {letter|letters} without a source: the {message|messages} could not be read.',
    'E mais {n} {mensagem morta|mensagens mortas} sem origem: não {pôde|puderam} ser {lida|lidas}.',
  ],
  'received.messages': ['{n} received', '{n} {recebida|recebidas}'],
  'received.backlog': ['In the queue', 'Na fila'],
  'received.waiting': ['Waiting', 'Em espera'],
  'received.unknown-fates': ['{n} of unknown fate', '{n} com desfecho desconhecido'],
  'received.repeated': [
    'Sends that a crash or an outage may have repeated: {count}.',
    'Envios que uma falha ou indisponibilidade pode ter repetido: {count}.',
  ],
  'received.others': [
    'Not counted as received: duplicates {duplicates}, ignored events {ignored}.',
    'Não contam como recebidas: duplicatas {duplicates}, eventos ignorados {ignored}.',
  ],
  'received.types': ['Ignored types:', 'Tipos ignorados:'],
  'received.missing': ['{n} {message|messages} unaccounted for', '{n} {mensagem|mensagens} sem destino conhecido'],
  'received.too-many': ['{n} more {message|messages} than received', '{n} {mensagem|mensagens} além das recebidas'],
  'received.remedy': [
    'Messages were deleted from the destination, or another sender uses this name. See “Balance” in the manual.',
    'Mensagens foram apagadas do destino, ou outro remetente usa este nome. Veja “Balance” no manual.',
  ],
  'received.stopped': ['Queue unusable', 'Fila inutilizável'],
  'received.away': ['Queue unreachable', 'Fila inacessível'],
  'received.queue.missing': [
    'Queue {name} does not exist. Create it, or correct its name in the config.',
    'A fila {name} não existe. Crie a fila ou corrija o nome na configuração.',
  ],
  'received.queue.unsupported': [
    'Queue {name} cannot be read safely.',
    'A fila {name} não pode ser lida com segurança.',
  ],
  'received.queue.unreachable': [
    'The broker of queue {name} does not respond or refuses the login. The command doctor says why.',
    'O broker da fila {name} não responde ou recusa o acesso. O comando doctor explica o motivo.',
  ],
  'unaccounted.title': ['Unaccounted rows of {source}', 'Linhas de {source} sem destino conhecido'],
  'unaccounted.lead': [
    'These rows were published, but there is no record of what happened to them.',
    'Estas linhas foram publicadas, mas não há registro do que aconteceu com elas.',
  ],
  'unaccounted.lead.sent': [
    'Only missing rows of tables are listed here. The rest are messages of ingestion.send, which your application has to send again. docs/recovery.md says how to find them and correct the balance.',
    'Só as linhas de tabelas que faltam aparecem aqui. O restante são mensagens de ingestion.send, que a sua aplicação precisa enviar de novo. docs/recovery.md explica como encontrá-las e corrigir o balanço.',
  ],
  'unaccounted.lead.too-many': [
    'There {is|are} {n} more {message|messages} than the source has rows. Rows may have been deleted after they were published, the source may have been set up again, or another system may have published messages in its name. Deleted rows cannot be listed; existing rows without a message are listed here:',
    'Há {n} {mensagem|mensagens} a mais do que linhas na origem. Linhas podem ter sido apagadas depois de publicadas, a origem pode ter sido recriada, ou outro sistema pode ter publicado mensagens em nome dela. Linhas apagadas não podem ser listadas; linhas existentes sem mensagem aparecem aqui:',
  ],
  'unaccounted.none': [
    'None: every existing row is accounted for.',
    'Nenhuma: todas as linhas existentes estão na conta.',
  ],
  'unaccounted.key': ['Key', 'Chave'],
  'unaccounted.table': ['Table', 'Tabela'],
  'unaccounted.all': [
    '{found} found after checking all rows ({looked}).',
    'Encontradas: {found}, depois de verificar todas as linhas ({looked}).',
  ],
  'unaccounted.part': [
    '{found} found so far (rows checked: {looked}).',
    'Encontradas até agora: {found} (linhas verificadas: {looked}).',
  ],
};
