"""Commands give advice that works, and leave out what no longer matters. ALTHING names the program."""

from group import GroupTest, in_days


class Advice(GroupTest):
    def test_a_block_without_a_ledger_is_referred_to_the_server(self):
        error = self.client("unused").run("block fraud", code=1)["error"]
        self.assertEqual(error["code"], "ledger.not-found")
        self.assertIn("nothing was blocked", error["message"])
        self.assertNotIn("join", error["hint"])

    def test_a_token_is_revoked_by_its_name_unless_that_is_ambiguous(self):
        old, new = (self.host.run("token create ci --scope check")["id"] for _ in range(2))
        self.assertEqual(self.host.run("token revoke ci", code=1)["error"]["code"], "token.ambiguous")
        self.host.run(f"token revoke {old}")
        self.assertEqual(self.host.run("token revoke ci")["id"], new)
        self.assertEqual(self.host.run("token list")["tokens"], [])

    def test_an_invitation_leads_to_the_address_in_the_ledger(self):
        self.assertIn(f"{self.url}/join/", self.host.run("invite dee")["link"])
        self.assertIn("https://board.example/join/", self.host.run("invite eve --url board.example")["link"])

    def test_a_renewal_with_wider_limits_warns_without_advising_a_renewal(self):
        self.decide("authorize-agent porter --scope max_beds=5")
        plan = self.host.output("propose renew porter --scope max_beds=9 --as ada --dry-run")
        self.assertIn("This allows more", plan)
        self.assertNotIn("propose renew", plan)

    def test_a_narrower_renewal_warns_if_it_ends_earlier(self):
        self.decide("authorize-model fraud --duration 90d")
        for days, is_shorter in ((30, True), (120, False)):
            plan = self.host.output(f"propose renew fraud --scope region=eu --duration {days}d --as ada --dry-run")
            self.assertEqual("This shortens" in plan, is_shorter, plan)

    def test_an_imported_change_of_facts_keeps_staging_and_production(self):
        def decide_import(purpose):
            (self.home / "systems.csv").write_text(f"Name,Owner,Purpose\nfraud,Risk,{purpose}\n")
            self.host.run("inventory import systems.csv --scope env=prod --as cy")
            self.vote("fraud")

        decide_import("Scores payments")
        self.decide("authorize-model fraud --scope env=staging")
        decide_import("Scores refunds")
        change = self.host.run("proposal show fraud")
        self.assertEqual((change["status"], len(change["action"]["replaces"])), ("passed", 1))
        for environment in ("prod", "staging"):
            self.assertTrue(self.host.run(f"check fraud --context env={environment}")["allowed"])

    def test_only_a_new_key_has_to_be_stated_by_programs(self):
        self.decide("authorize-model fraud")
        for limit, must_be_stated in (("max_rate=9", False), ("region=eu", True)):
            plan = self.host.output(f"propose renew fraud --scope {limit} --as ada --dry-run")
            self.assertEqual("do not state them" in " ".join(plan.split()), must_be_stated, plan)

    def test_a_first_release_is_not_told_to_wait_for_the_vote_of_another_environment(self):
        vote = self.host.run("propose authorize-model fraud --scope env=staging --title Test --as ada")["proposal_id"]
        for context, is_named in (("--context env=staging", True), ("", True), ("--context env=prod", False)):
            self.assertEqual(vote[:8] in self.host.run("check fraud", context, code=3)["sentence"], is_named)

    def test_an_old_objection_is_shown_for_a_grant_but_not_for_a_freeze(self):
        self.decide("authorize-model fraud --scope environment=prod")
        self.decide("authorize-model fraud --scope environment=staging", "reject --reason Untested")
        later = f"--as ada --dry-run {in_days(8)}"
        self.assertIn("Untested", self.host.output("propose authorize-model fraud --title Again", later))
        self.assertNotIn("Untested", self.host.output("stop fraud --freeze --reason Leaks", later))

    def test_a_freeze_explains_its_denial_and_leaves_the_status_once_it_is_over(self):
        grant = self.decide("authorize-model fraud")
        self.host.run("stop fraud --freeze --reason Leaks --as ada", code=3)
        self.host.run("stop fraud --freeze --reason Agreed --as bo")
        why = self.host.output("check fraud --why", code=3)
        self.assertRegex(why, "(?s)Leaks.*Agreed")
        self.assertNotIn(grant[:8], why)

        self.assertIn("not confirmed", self.host.output("status --as ada"))
        self.decide("lift-freeze fraud")
        self.assertNotIn("not confirmed", self.host.output("status --as ada"))
