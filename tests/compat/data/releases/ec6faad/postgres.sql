--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: session_begin(bigint, bytea, bigint, bigint, bigint, bigint, boolean, bytea, bytea, bytea, text, bigint, bigint, bigint, bigint, bigint, text, bytea[], text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.session_begin(test_clock bigint, new_id bytea, new_revision bigint, absolute bigint, new_idle bigint, new_renewal bigint, new_presented boolean, new_secret bytea, new_predecessor bytea, new_entries bytea, owner text, ticket_nonce bigint, ticket_attempt bigint, ticket_issued_at bigint, ticket_fence bigint, ticket_life bigint, seen text, leaving bytea[], channel text, OUT outcome text, OUT instant bigint, OUT ended bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF owner IS NOT NULL THEN
        -- The statements after the lock must see everything that was committed while this call waited for it.
IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE EXCEPTION 'sessions need the isolation level READ COMMITTED'
    USING ERRCODE = 'object_not_in_prerequisite_state';
END IF;
PERFORM pg_advisory_xact_lock(hashtextextended(owner, '"public"."session_records"'::regclass::oid::bigint));

    END IF;
    IF seen IS NOT NULL THEN
        PERFORM FROM "public"."session_records" WHERE subject = owner AND ended_at IS NULL FOR UPDATE;
    END IF;
    -- All locks are held now, so this is the time at which the session begins.
    instant := "public"."session_now"(test_clock);

    IF owner IS NOT NULL AND (
        instant >= ticket_issued_at + ticket_life
        OR EXISTS (SELECT FROM "public"."session_fences" WHERE subject = owner AND fence <> ticket_fence)
    ) THEN
        outcome := 'revoked';
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM "public"."session_records" WHERE id = new_id AND instant < CASE WHEN ended_at IS NULL THEN LEAST(deadline, last_seen_at + idle) ELSE ended_at + 60000 END) THEN
        outcome := 'exists';
        RETURN;
    END IF;

    IF seen IS NOT NULL THEN
        IF seen <> (
            SELECT coalesce(md5(string_agg(id || int8send(revision), '' ORDER BY id)), '') FROM "public"."session_records"
            WHERE subject = owner AND ended_at IS NULL AND instant < LEAST(deadline, last_seen_at + idle)
        ) THEN
            outcome := 'missed';
            RETURN;
        ELSIF leaving IS NULL THEN
            outcome := 'limit';
            RETURN;
        END IF;
    END IF;
    IF new_entries IS NULL THEN
        outcome := 'too large';
        RETURN;
    END IF;

    -- A row that is still left under this id has expired.
    DELETE FROM "public"."session_records" WHERE id = new_id AND instant >= CASE WHEN ended_at IS NULL THEN LEAST(deadline, last_seen_at + idle) ELSE ended_at + 60000 END;
    INSERT INTO "public"."session_records" (
        created_at, last_seen_at, deadline, due_at, revision, idle, renewal, nonce, attempt,
        presented, id, predecessor, secrets, subject, entries
    ) VALUES (
        instant, instant, instant + absolute, instant + LEAST(absolute, new_idle), new_revision,
        new_idle, new_renewal, ticket_nonce, ticket_attempt, new_presented, new_id,
        new_predecessor, overlay(new_secret PLACING int8send(instant) FROM 33 FOR 8), owner,
        new_entries
    ) ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        -- A concurrent call has used the id.
        outcome := 'exists';
        RETURN;
    END IF;
    UPDATE "public"."session_records" SET ended_at = instant, entries = '', due_at = instant + 60000, secrets = '' WHERE id = ANY (leaving);
    PERFORM pg_notify(channel, 'e' || encode(gone, 'hex'))
    FROM unnest(leaving) AS gone WHERE channel IS NOT NULL;
    outcome := 'begun';
    ended := coalesce(leaving, '{}');
END
$$;


--
-- Name: session_lock_subject(bigint, text, bigint, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.session_lock_subject(test_clock bigint, owner text, ticket_fence bigint, seen text, OUT instant bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
BEGIN
    -- The statements after the lock must see everything that was committed while this call waited for it.
IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE EXCEPTION 'sessions need the isolation level READ COMMITTED'
    USING ERRCODE = 'object_not_in_prerequisite_state';
END IF;
PERFORM pg_advisory_xact_lock(hashtextextended(owner, '"public"."session_records"'::regclass::oid::bigint));

    IF seen IS NOT NULL THEN
        PERFORM FROM "public"."session_records" WHERE subject = owner AND ended_at IS NULL FOR UPDATE;
    END IF;
    instant := "public"."session_now"(test_clock);
    IF ticket_fence IS NULL
        OR EXISTS (SELECT FROM "public"."session_fences" WHERE subject = owner AND fence <> ticket_fence)
        OR seen <> (
            SELECT coalesce(md5(string_agg(id || int8send(revision), '' ORDER BY id)), '') FROM "public"."session_records"
            WHERE subject = owner AND ended_at IS NULL AND instant < LEAST(deadline, last_seen_at + idle)
        )
    THEN
        instant := NULL;
    END IF;
END
$$;


--
-- Name: session_now(bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.session_now(test_clock bigint) RETURNS bigint
    LANGUAGE sql
    AS $$
    SELECT coalesce(test_clock, floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint)
$$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: session_records; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.session_records (
    created_at bigint NOT NULL,
    last_seen_at bigint NOT NULL,
    deadline bigint NOT NULL,
    due_at bigint NOT NULL,
    revision bigint NOT NULL,
    idle bigint,
    renewal bigint,
    ended_at bigint,
    nonce bigint,
    attempt bigint,
    presented boolean NOT NULL,
    id bytea NOT NULL,
    predecessor bytea,
    secrets bytea NOT NULL,
    subject text COLLATE pg_catalog."C",
    entries bytea NOT NULL
)
WITH (fillfactor='85');


--
-- Name: TABLE session_records; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON TABLE public.session_records IS 'Sessions. Instants are milliseconds since 1970, durations milliseconds. Read "public"."session_list" instead.';


--
-- Name: COLUMN session_records.due_at; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.session_records.due_at IS 'The row cannot be removed before this time. Touches do not update it, so that they stay HOT.';


--
-- Name: COLUMN session_records.ended_at; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.session_records.ended_at IS 'Set when the session has ended. The row is kept for 60 s, to tell late requests from forged ones.';


--
-- Name: COLUMN session_records.secrets; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.session_records.secrets IS 'For each secret: SHA-256, time of issue, time until which it is accepted, state.';


--
-- Name: session_purge(bigint, bigint, bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.session_purge(test_clock bigint, batch bigint, max_bytes bigint, ticket_memory bigint) RETURNS TABLE(expired public.session_records, checked bigint)
    LANGUAGE plpgsql
    AS $$
DECLARE
    instant bigint;
    due bytea[];
BEGIN
    checked := 0;
    IF NOT pg_try_advisory_xact_lock('"public"."session_records"'::regclass::oid::int, 1) THEN
        RETURN NEXT;
        RETURN;
    END IF;
    instant := "public"."session_now"(test_clock);
    due := ARRAY(
        SELECT id FROM "public"."session_records" WHERE due_at <= instant
        ORDER BY due_at LIMIT batch FOR UPDATE SKIP LOCKED
    );
    checked := cardinality(due);
    -- The caller holds all removed sessions in memory.
    due := ARRAY(
        SELECT id FROM (
            SELECT id, sum(octet_length(entries)) OVER (ORDER BY id) - octet_length(entries) AS before
            FROM "public"."session_records" WHERE id = ANY (due)
        ) AS sized
        WHERE before < max_bytes
    );
    FOR expired IN
        DELETE FROM "public"."session_records" WHERE id = ANY (due) AND instant >= CASE WHEN ended_at IS NULL THEN LEAST(deadline, last_seen_at + idle) ELSE ended_at + 60000 END RETURNING *
    LOOP
        IF expired.ended_at IS NULL THEN
            RETURN NEXT;
        END IF;
    END LOOP;
    -- The remaining rows were used since, and expire later.
    UPDATE "public"."session_records" SET due_at = CASE WHEN ended_at IS NULL THEN LEAST(deadline, last_seen_at + idle) ELSE ended_at + 60000 END WHERE id = ANY (due);

    DELETE FROM "public"."session_fences" WHERE subject = ANY (ARRAY(
        SELECT subject FROM "public"."session_fences" WHERE fence <= instant - ticket_memory
        ORDER BY fence LIMIT batch FOR UPDATE SKIP LOCKED
    ));
    expired := NULL;
    RETURN NEXT;
END
$$;


--
-- Name: session_revoke(bigint, text, bytea, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.session_revoke(test_clock bigint, owner text, keep_id bytea, channel text, OUT ended bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    instant bigint;
BEGIN
    -- The statements after the lock must see everything that was committed while this call waited for it.
IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE EXCEPTION 'sessions need the isolation level READ COMMITTED'
    USING ERRCODE = 'object_not_in_prerequisite_state';
END IF;
PERFORM pg_advisory_xact_lock(hashtextextended(owner, '"public"."session_records"'::regclass::oid::bigint));

    PERFORM FROM "public"."session_records" WHERE subject = owner AND ended_at IS NULL FOR UPDATE;
    instant := "public"."session_now"(test_clock);

    INSERT INTO "public"."session_fences" AS held (subject, fence) VALUES (owner, instant)
    ON CONFLICT (subject) DO UPDATE SET fence = greatest(held.fence + 1, excluded.fence);
    WITH gone AS (
        UPDATE "public"."session_records" SET ended_at = instant, entries = '', due_at = instant + 60000, secrets = ''
        WHERE subject = owner AND ended_at IS NULL AND instant < LEAST(deadline, last_seen_at + idle)
            AND id IS DISTINCT FROM keep_id
        RETURNING id
    )
    SELECT coalesce(array_agg(id), '{}') INTO ended FROM gone;
    PERFORM pg_notify(channel, 'e' || encode(gone, 'hex'))
    FROM unnest(ended) AS gone WHERE channel IS NOT NULL;
END
$$;


--
-- Name: session_fences; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.session_fences (
    fence bigint NOT NULL,
    subject text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: TABLE session_fences; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON TABLE public.session_fences IS 'The time at which a subject was last revoked. Tickets issued under another fence are refused.';


--
-- Name: session_list; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.session_list AS
 SELECT encode(session_records.id, 'hex'::text) AS id,
    session_records.subject,
    to_timestamp((((session_records.created_at)::numeric / 1000.0))::double precision) AS created,
    to_timestamp((((session_records.last_seen_at)::numeric / 1000.0))::double precision) AS last_seen,
    to_timestamp((((LEAST(session_records.deadline, (session_records.last_seen_at + session_records.idle)))::numeric / 1000.0))::double precision) AS expires,
    octet_length(session_records.entries) AS bytes
   FROM public.session_records
  WHERE ((session_records.ended_at IS NULL) AND (public.session_now(NULL::bigint) < LEAST(session_records.deadline, (session_records.last_seen_at + session_records.idle))));


--
-- Name: VIEW session_list; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON VIEW public.session_list IS 'The live sessions. An anonymous session has no subject.';


--
-- Name: session_meta; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.session_meta (
    only_row boolean DEFAULT true NOT NULL,
    version bigint NOT NULL,
    sharding bytea NOT NULL,
    additions bigint DEFAULT 0 NOT NULL,
    CONSTRAINT session_meta_only_row_check CHECK (only_row)
);


--
-- Data for Name: session_fences; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.session_fences VALUES (1798446012974, 'carol');
INSERT INTO public.session_fences VALUES (1798446132974, 'olga');


--
-- Data for Name: session_meta; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.session_meta VALUES (true, 1, '\x0144863b03e9909b', 1);


--
-- Data for Name: session_records; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489212974, 1798446072974, -6984632939874078311, 1800000, 900000, 1798446012974, -1233745912401154192, 1, true, '\x9389384efe26e0bb419b242a4b171980', NULL, '\x', 'frank', '\x');
INSERT INTO public.session_records VALUES (1798444872969, 1798444872969, 1833004872969, 1799654472969, -7261336194996705738, 1209600000, NULL, NULL, NULL, NULL, true, '\x70faae017638da78d478c0f8b41cf954', NULL, '\x2e0c515067fbe27f85d99fe887663cb6749560742e2dac600aa4acaa72912ad4000001a2bbaaf509001fffffffffffff01', NULL, '\x000000030000000f0000002100000025000000440000004b0000008173657373696f6e3a6c696e65616765223073392d624c6a4b547a745a3432713122636172745b226120626f6f6b222c2274656120f09f8db5205c22677265656e5c22225d6772c3b6c39f657b2262223a20312e302c202261223a20225c7530306539222c2022626967223a2031323334353637383930313233343536373839307d');
INSERT INTO public.session_records VALUES (1798444872969, 1798444872969, 1801036872969, 1801036872969, -1223020512790287344, NULL, 900000, NULL, -6665262047881407486, 1, true, '\x7d133a09e96f540726cf449d7dc96f92', NULL, '\x03970d2efb5ebf15a34840eca115d4e1fccc2b80ef25b85e4519b463d0290c34000001a2bbaaf509001fffffffffffff01', 'alice', '\x000000040000000c0000002f0000003d000000610000007000000082000000940000009873657373696f6e3a6373726622516847464e304d6f79634346644c6a7a35546537526a77792e714e6f69704b6a472273657373696f6e3a6c6162656c737b22646576696365223a2270686f6e65222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e65616765223933364a6d534d79614952326d6d346d2273657373696f6e3a72656d656d626572656474727565');
INSERT INTO public.session_records VALUES (1798445292969, 1798445292969, 1833005292969, 1798445352969, -3298412106661047829, 1209600000, NULL, 1798445292969, NULL, NULL, true, '\xf0a5f167d68de39a5bd5b68f96c63716', NULL, '\x4db72d804bb86a29a32a7155ec6259858c15c6700a4eed8380d36d699357a285000001a2bbb15da9001fffffffffffff01', NULL, '\x');
INSERT INTO public.session_records VALUES (1798445292969, 1798445292969, 1798488492969, 1798447092969, 4842470049034499775, 1800000, 900000, NULL, 6459153978113945345, 1, true, '\xfd35ea6caf2a5f92ada50f07684992e5', NULL, '\x2406da96e1ef058542d44bd1d742445aa569a7cd17e215373e812940b180dabc000001a2bbb15da9000001a2bbb15da902889df148afc75025ccca9c97263eaa5cf178294484af9e6162dc1aebf2e4d163000001a2bbb15da9000001a2bbb15da9025e934ca02ae334d126016f1c470744e2612ac03a1cf85171883226b3e5e16f37000001a2bbb15da9000001a2bbb15da9025233211fd768759d7e90a0f615c6af8ee9548d3a30af06609a2dfad97c1e2f76000001a2bbb15da9001fffffffffffff01', 'bella', '\x000000050000000c0000002f0000003f000000410000004f0000007500000084000000960000009a000000a373657373696f6e3a63737266226348575642683464656f4d52627365337670656634766c422e5135684a333879482273657373696f6e3a64656661756c74737b7d73657373696f6e3a6c6162656c737b22646576696365223a226465736b746f70222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e6561676522753652462d3745563878796c39364f6f22636172745b22612070656e225d');
INSERT INTO public.session_records VALUES (1798445292969, 1798445292969, 1798488492969, 1798447092969, -7073889203340783808, 1800000, 900000, NULL, -4338175104704905425, 1, true, '\x7d137a5459bf6582d59fe5f9b18be072', NULL, '\xf861c2ff39d053014f7a665a0a9632bb2f4fabe26c64275a210b9f0ac80fa9b8000001a2bbb15da9001fffffffffffff01', 'alice', '\x000000050000000c0000002f0000003f000000410000004f00000074000000830000009500000099000000ac73657373696f6e3a6373726622367474444e5f4b7178744a7368453773426547745a74754e2e6a56383045376a652273657373696f6e3a64656661756c74737b7d73657373696f6e3a6c6162656c737b22646576696365223a226c6170746f70222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e656167652279564b34562d6377714b64637934497522636172745b2261206c616d70222c22612062756c62225d');
INSERT INTO public.session_records VALUES (1798445412969, 1798445412969, 1833005412969, 1799655012969, 2565377495923221965, 1209600000, NULL, NULL, NULL, NULL, true, '\x65636e04c8e8160f4c7de185e15f68e8', NULL, '\xf9d9521d09939a2e450fa3d0961dc3b5ca95475fb7965eebe8c7533c6666f434000001a2bbb33269001fffffffffffff01', NULL, '\x000000030000000f000000210000003100000053000000570000006173657373696f6e3a6c696e6561676522324a4b4d4d65426a772d6276514a62662273657373696f6e3a6f75746c6976656422626437626531666165316535616637376661393736323063623631646236613722636172745b2261206d61736b225d');
INSERT INTO public.session_records VALUES (1798445292969, 1798445292969, 1798488492969, 1798447092969, -4543798186340665712, 1800000, 900000, NULL, 4199243959948670652, 1, true, '\xbd7be1fae1e5af77fa97620cb61db6a7', NULL, '\x897fff878fe260b910e24fc5c27c4134d8a078cee9625dc40fe373c67d596835000001a2bbb15da9000001a2bbb15da902f1ed7f15188dc65e6d336a6398cc29651276690b765fdf1e39b8555523079922000001a2bbb15da9001fffffffffffff01', 'bob', '\x000000050000000c0000002f0000003f000000410000004f0000007500000084000000960000009a000000a373657373696f6e3a63737266227964686b616930416a787579687a7678553534396f4e55382e726a5063455f35442273657373696f6e3a64656661756c74737b7d73657373696f6e3a6c6162656c737b22646576696365223a226465736b746f70222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e65616765226c4270523761304835617850725a5a5322636172745b22612070656e225d');
INSERT INTO public.session_records VALUES (1798445412969, 1798446012969, 1801037412969, 1801037412969, 3695677132301249088, NULL, 900000, NULL, 7461138359963804135, 1, true, '\xab9dfcf75d03e08ad10ba9e9f02cae2c', NULL, '\x34362e54ed252d143a972f88160cf4432ae2bad92e592743993f69040a99cb43000001a2bbb33269001fffffffffffff01', 'erin', '\x000000040000000c0000002f0000003e000000500000005f00000072000000840000008873657373696f6e3a6373726622705a315f565f6d2d43355867344836774d305f47774a4c612e36637a6d6f32356a2273657373696f6e3a6c696e65616765225f2d7149547a6b67304b705a526848562273657373696f6e3a726566726573685b312c302c313739383434363031323936395d73657373696f6e3a72656d656d626572656474727565');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1801038012974, 1801038012974, 1354577724462467599, NULL, 900000, NULL, NULL, NULL, true, '\x4f7bff15977e92d9f18a1e84497c7f68', NULL, '\xea52d45722091db2c6e679ae4ee0c4a9511d9d262c8a78b60a811e5e3b92c673000001a2bbbc5a2e001fffffffffffff01', NULL, '\x000000030000000c0000002f0000003e000000500000005e000000c973657373696f6e3a637372662277426466693456764c514a3942717845626a394b734458462e774f4538534e47522273657373696f6e3a6c696e656167652258527869492d5a52736b344f576d6d542273657373696f6e3a77697468696e7b226f75746572223a223631366330303064383435336235366463353631346461373837303437373731222c227375626a656374223a226875676f222c226163746f72223a6e756c6c2c2261757468656e746963617465645f6174223a313739383434363031323937347d');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489212974, 1798447812974, -2969442381259404880, 1800000, 900000, NULL, NULL, NULL, true, '\xbc1d91e2bc5496090d64746070de72ff', NULL, '\x973ad3e1ee13df559d84630254574d4e91c496a7d07b2d185dd2d2323375ca12000001a2bbbc5a2e001fffffffffffff01', NULL, '\x000000040000000c0000002f0000003f00000064000000730000008500000093000000ff73657373696f6e3a6373726622354d7150454e646d49373664463033455f5166425236616d2e49335150514270762273657373696f6e3a64656661756c74737b22746f6b656e73223a226170702068747470733a2f2f73686f702e6578616d706c65227d73657373696f6e3a6c696e656167652237717a5669516c5a68784d52427a6f4d2273657373696f6e3a77697468696e7b226f75746572223a223230346665666236623663343363346539653063343761663464303064663161222c227375626a656374223a2267696e61222c226163746f72223a2273616d222c2261757468656e746963617465645f6174223a313739383434363031323937347d');
INSERT INTO public.session_records VALUES (1798446012969, 1798446012969, 1798489212969, 1798446072974, -6184498399583156541, 1800000, 900000, 1798446012974, -4044111113550670579, 1, true, '\x70b4f458fbf139b2b39d87124a6bfe07', NULL, '\x', 'carol', '\x');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1833006012974, 1799655612974, 1129900856783152848, 1209600000, NULL, NULL, NULL, NULL, true, '\x97c63dbc6f3e8a31c415a9a6ee86e952', NULL, '\xb44c49912c7851c023495197d7c832b0f68eb3a23b39d0038818d5914bee0014000001a2bbbc5a2e001fffffffffffff01', NULL, '\x000000020000000f000000210000002f0000009d73657373696f6e3a6c696e656167652259533168376b3467514461445f4e35372273657373696f6e3a7469636b65747b227375626a656374223a22646f7261222c2266656e6365223a5b302c302c302c302c302c302c302c305d2c226973737565645f6174223a313739383434363031323937342c226e6f6e6365223a393739343133323830393139343032353134372c22617474656d7074223a317d');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1801038012974, 1801038012974, -2204343120763164368, NULL, 900000, NULL, -8312776884770193814, 1, true, '\x616c000d8453b56dc5614da787047771', NULL, '\x7a2b662ac17c87bcba34e7bfc919ece43efca7171acee523eea5063614902448000001a2bbbc5a2e001fffffffffffff01', 'hugo', '\x000000050000000c0000002f0000003d0000006100000070000000820000009400000098000000a5000000c973657373696f6e3a63737266222d64776c343074646f6278373739474463714a61782d36712e37785a67716d33432273657373696f6e3a6c6162656c737b22646576696365223a2270686f6e65222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e656167652252664b6f6a5170716d6a416e7244776c2273657373696f6e3a72656d656d62657265647472756573657373696f6e3a76696577735b223466376266663135393737653932643966313861316538343439376337663638225d');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489212974, 1798447812974, -8532406053461871686, 1800000, 900000, NULL, -5073204649221521362, 1, true, '\x204fefb6b6c43c4e9e0c47af4d00df1a', NULL, '\x9d9ab794e0cd3dcb2f8c74bfe093b621ec01a01871a0679370247f3a5fc29df9000001a2bbbc5a2e001fffffffffffff01', 'sam', '\x000000050000000e0000004d000000590000007c0000008c000000b1000000bf000000e5000000f40000010673657373696f6e3a616374696e677b227375626a656374223a2267696e61222c2273657373696f6e223a226263316439316532626335343936303930643634373436303730646537326666227d73657373696f6e3a637372662241324156593654485976443230465447786a656849636f4a2e73594c586b4b45652273657373696f6e3a64656661756c74737b22746f6b656e73223a226170702068747470733a2f2f73686f702e6578616d706c65227d73657373696f6e3a6c6162656c737b22646576696365223a226465736b746f70222c22706c616365223a225ac3bc72696368227d73657373696f6e3a6c696e656167652237717a5669516c5a68784d52427a6f4d22');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489272974, 1798489272974, 518331607811338056, NULL, NULL, NULL, 6898297927502951112, 1, false, '\x42db7c3c4f4cf0f0dc1cbc084a61ab56', NULL, '\x9be1572f17189f918d247b9e0925eb59078fc8a078cf59aa92aa33349b8adda1000001a2bbbc5a2e001fffffffffffff00', 'session:provider:cmtouHfq9cggDWhKpJ6QEk5H', '\x000000010000000d0000001273657373696f6e3a696e6465782269646122');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1798532532974, 1798532532974, 5110789663883120206, NULL, NULL, NULL, -8183116760794767021, 1, false, '\xa257f60b76e094415a23e50621df3974', NULL, '\xc62361b846192c2028d3acd8fd518a0f2c25e9e2f175b21c8a5c78999ab7cecf000001a2bbbe2eee001fffffffffffff00', 'session:used:EccDZI8LuK5sdmN-4W_dbm2u', '\x00000000');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489272974, 1798489272974, 431587093844628292, NULL, NULL, NULL, -6401228617946165397, 1, false, '\x0c8153e0cac536cd23470122f4cec665', NULL, '\x432ab3b27f91754a91c37cc675bf2e9eb413e96ca17b7c34ecbc2e305a645b34000001a2bbbc5a2e001fffffffffffff00', 'session:provider:PHVackY-N8F4A334L2-tX-cF', '\x000000010000000d0000001273657373696f6e3a696e6465782269646122');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489212974, 1798447812974, -2309948726304899030, 1800000, 900000, NULL, 3773103425905991976, 1, false, '\x68042c2a504dadb9cc1e566c2a4805a9', NULL, '\xe75d259afd33275209dd9122ca931a4ac826163da7624ce7a1075760e1862a54000001a2bbbc5a2e001fffffffffffff00', 'ida', '\x000000050000000c0000002f0000003f00000064000000730000008500000095000000cc000000ea000000f473657373696f6e3a6373726622783443434e4b4e7637644e366c624d526f776a30366853492e4a75435a596536772273657373696f6e3a64656661756c74737b22746f6b656e73223a226170702068747470733a2f2f73686f702e6578616d706c65227d73657373696f6e3a6c696e65616765224e7945785453526954655a2d394d5f632273657373696f6e3a70726f76696465725b2250485661636b592d4e384634413333344c322d74582d6346222c22636d746f75486671396367674457684b704a3651456b3548225d666c61736865733a303030316132626262633561326566353131323066662257656c636f6d652e22');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798618812974, 1798618812974, -1447629216482620851, NULL, NULL, NULL, -2825508409551772255, 1, false, '\x3d367af3a9fed319f0cf1e1226889efd', NULL, '\x6834082070ce3a228cccf698a7135cd58c363039e689c678a0179d82c4c9e8eb000001a2bbbc5a2e001fffffffffffff00', 'session:adoption', '\x00000001000000100000001473657373696f6e3a61646f7074696f6e6e756c6c');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1798532532974, 1798532532974, -1493967749665338609, NULL, NULL, NULL, 4586560992158971016, 1, false, '\xf46926f71a5380d2cbfe2628ca2a13eb', NULL, '\xbfbdf71349e351132316af86e52d525958726cdfc450d892e698fa6a2512ef54000001a2bbbe2eee001fffffffffffff00', 'session:used:3qIhw49YebGeiDq6yDmwwCUP', '\x00000000');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1798489332974, 1798447932974, 4093814515365078809, 1800000, 900000, NULL, 7761616419631746312, 1, true, '\x3854ba82e4831e4f130c822b49de7038', NULL, '\x9f96d82768fb57848f43f3654136edef7f18ac5e1d9be11abe694ca269ba3d33000001a2bbbe2eee001fffffffffffff01', 'max', '\x000000050000000f000000130000001f0000004200000052000000540000006200000078000000870000009973657373696f6e3a61646f707465647472756573657373696f6e3a6373726622585a76394267724c33554b394766385455563444447654512e2d527072506174462273657373696f6e3a64656661756c74737b7d73657373696f6e3a6c6162656c737b22646576696365223a22412070726f6772616d227d73657373696f6e3a6c696e65616765224a4448416955583938586e3079746e3922');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1798532532974, 1798532532974, 6763861655466525859, NULL, NULL, NULL, -3288255468390937548, 1, false, '\x7e66b6561e82d97b57b405b980c637b0', NULL, '\x0ee61e29fdbe1c71ed1f83420b625d0ee9c964dd0029681b63f47f4e7e6d0b22000001a2bbbe2eee001fffffffffffff00', 'session:used:vGVEQHRaXZXhqL9drfflAn5l', '\x00000000');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1798489332974, 1798446192974, 8423719405794030675, 1800000, 900000, 1798446132974, -9076473690375028555, 1, true, '\xe0cbde649f555b98ffe3719c4ce99cfc', NULL, '\x', 'nina', '\x');
INSERT INTO public.session_records VALUES (1798446012974, 1798446012974, 1798489212974, 1798447812974, -4321232866683432127, 1800000, 900000, NULL, 4144676641872341172, 1, true, '\x608d68e592c690d99595e3840b281236', NULL, '\xac7e7a957534958bb386ee6a28e1537a69b378f66227cb0ffdbcd4de03b132d3000001a2bbbc5a2e001fffffffffffff01', 'jan', '\x000000080000000d0000011100000123000001300000013c0000015f0000016f000001710000018000000195000001a3000001b9000001c8000001da000001e70000020c73657373696f6e3a626f756e647b226b6579223a227b5c22616c675c223a5c2245533235365c222c5c226372765c223a5c22502d3235365c222c5c226b74795c223a5c2245435c222c5c22785c223a5c226638334f4a33443278463142673876756239744c653167484d7a56373665385475733975504876525645555c222c5c22795c223a5c22785f46457a5275396d3336484c4e5f7475653635394c4e705857367043795374696b596a4b4957493561305c227d222c226e6f6e6365223a226b73734c4b433055314c743361457830397158466157375f222c22636f6f6b696573223a5b5b226973526f644232324753445a416a78534853704a2d4b736b222c313739383434393634323937345d5d7d73657373696f6e3a626f756e642d66726f6d3137393834343630343239373473657373696f6e3a63737266225879626d3473734a55564e574e4b3774535f32516a774d662e5931346a566f326d2273657373696f6e3a64656661756c74737b7d73657373696f6e3a666163746f72737b22707764223a313739383434363031323937347d73657373696f6e3a6c6162656c737b22646576696365223a22412070726f6772616d227d73657373696f6e3a6c696e6561676522536f65495235757945433568595168542273657373696f6e3a7374616d707b22646967657374223a22616e6e77447764487367516e506f42566844734b38724a31227d');
INSERT INTO public.session_records VALUES (1798446012974, 1798446132974, 1798489212974, 1798447812974, -8128542800118372607, 1800000, 900000, NULL, 4512050369108010925, 1, true, '\xdf084e9dc3b9537a070c15020bd746c9', NULL, '\x3936d701c2c01654fe76d4a6c96cd913a3dc84252b0c3ac9b4ccc074326a20e1000001a2bbbc5a2e000001a2bbbe2eee024550164bbb8ac4b07666a5d231aa4330caf179957118f094a779c60d7d58503e000001a2bbbe2eee001fffffffffffff00', 'kim', '\x00000007000000110000002600000032000000550000006500000067000000760000008b00000099000000af000000be000000d0000000dd0000010273657373696f6e3a636f6e6669726d65647b226f7470223a313739383434363133323937347d73657373696f6e3a6373726622685f2d454859446f494b4d52675265594f4d32666b424c6b2e4b34444a47726d382273657373696f6e3a64656661756c74737b7d73657373696f6e3a666163746f72737b22707764223a313739383434363031323937347d73657373696f6e3a6c6162656c737b22646576696365223a22412070726f6772616d227d73657373696f6e3a6c696e65616765227169672d4e69617768436e67527463772273657373696f6e3a7374616d707b22646967657374223a22305a596e2d54776e396e70486c324d32465153385f573638227d');
INSERT INTO public.session_records VALUES (1798446132974, 1798446132974, 1833006132974, 1799655732974, -8556735821222916420, 1209600000, NULL, NULL, NULL, NULL, true, '\x152f40deabe72eca922f35be3f3b328e', NULL, '\x00c8e07c3a8494df1da320e223d7272ef8543129ec7413593377cf3d8be25c52000001a2bbbe2eee001fffffffffffff01', NULL, '\x000000020000000f0000002100000030000001b373657373696f6e3a6c696e656167652251506548393251745f375f48635362502273657373696f6e3a70656e64696e677b227469636b6574223a7b227375626a656374223a226c6561222c2266656e6365223a5b302c302c302c302c302c302c302c305d2c226973737565645f6174223a313739383434363133323937342c226e6f6e6365223a383031343433353537383233323036323837342c22617474656d7074223a317d2c22617474656d7074735f6c656674223a342c2272657475726e5f746f223a222f63617274222c22646967657374223a22624b4f6147376536456a46575a566647346d677268656977222c22666163746f7273223a7b22707764223a313739383434363133323937347d2c226c6162656c73223a7b22646576696365223a22412070726f6772616d227d2c2269735f72656d656d6265726564223a747275652c2270726f7669646572223a6e756c6c2c226b656570223a6e756c6c2c226c696d6974223a6e756c6c2c2274696d656f757473223a5b7b2273656373223a3137323830302c226e616e6f73223a307d2c6e756c6c2c7b2273656373223a3930302c226e616e6f73223a307d5d7d');


--
-- Name: session_fences session_fences_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.session_fences
    ADD CONSTRAINT session_fences_pkey PRIMARY KEY (subject);


--
-- Name: session_meta session_meta_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.session_meta
    ADD CONSTRAINT session_meta_pkey PRIMARY KEY (only_row);


--
-- Name: session_records session_records_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.session_records
    ADD CONSTRAINT session_records_pkey PRIMARY KEY (id);


--
-- Name: session_fences_fence_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX session_fences_fence_idx ON public.session_fences USING btree (fence);


--
-- Name: session_records_due_at_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX session_records_due_at_idx ON public.session_records USING btree (due_at);


--
-- Name: session_records_subject_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX session_records_subject_idx ON public.session_records USING btree (subject) WHERE ((subject IS NOT NULL) AND (ended_at IS NULL));


--
-- PostgreSQL database dump complete
--


